"""As much of oslo.config as settings.py uses, so that the tests need only Python. The labs have the real one."""
import configparser
import glob
import string
import types


class ConfigFileParseError(Exception):
    def __init__(self, config_file, msg):
        super().__init__(f"Failed to parse {config_file}: {msg}")
        self.config_file = config_file


def StrOpt(name, default):
    return name, default


class ConfigOpts:
    def __init__(self):
        self.groups = {}

    def register_opts(self, options, group):
        self.groups[group or "DEFAULT"] = dict(options)

    def __call__(self, arguments, project, prog):
        self.config_file, self.config_dirs, parser = [], [], configparser.RawConfigParser()
        for option, path in zip(arguments[::2], arguments[1::2]):
            {"--config-file": self.config_file, "--config-dir": self.config_dirs}[option].append(path)
            for file in [path] if option == "--config-file" else sorted(glob.glob(path + "/*.conf")):
                try:
                    parser.read(file)
                except configparser.Error as error:
                    raise ConfigFileParseError(file, " ".join(str(error).split()))
        for group, values in self.groups.items():
            for name, default in values.items():
                values[name] = string.Template(parser.get(group, name, fallback=default)).substitute(values)
        vars(self).update(self.groups["DEFAULT"], libvirt=types.SimpleNamespace(**self.groups["libvirt"]))

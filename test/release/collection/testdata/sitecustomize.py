"""Saves Ansible's processes work that they would only repeat. Python imports this at its start."""
import gc
import hashlib
import marshal
import os
import sys
import zipimport

# Ansible forks for each task and host. A collection of garbage there copies the parent's memory.
gc.disable()
# Each of these forks would import that anew, for a filter that the collection does not use.
sys.modules["passlib"] = None


def compile_once(path, source, compile_source=zipimport._compile_source):
    """Each module comes in an archive with the sources of Ansible's library, whose compilation is most of its work."""
    cached = os.path.join(os.environ["COMPILED_SOURCES"], hashlib.sha256(source).hexdigest())
    if not os.path.exists(cached):
        with open(f"{cached}.{os.getpid()}", "wb") as file:
            marshal.dump(compile_source(path, source), file)
        os.rename(file.name, cached)
    with open(cached, "rb") as file:
        return marshal.loads(file.read())


zipimport._compile_source = compile_once

package broker

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "nova.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func conf(url string, more ...string) string {
	return "[DEFAULT]\ntransport_url = " + url + "\n" + strings.Join(more, "\n")
}

func describe(t transport) string {
	text := fmt.Sprint(t.nodes, " ", t.vhost)
	if t.tls != nil {
		text += " TLS"
	}
	return text
}

const rabbitSection = "[oslo_messaging_rabbit]"

func TestReadTransport(t *testing.T) {
	const plain, want = "rabbit://u:p@h/", "[{h:5672 u p}] /"
	for _, c := range []struct{ name, text, want string }{
		{"one node", conf(plain), want},
		{"several nodes", conf("rabbit://a:b@h1:1,c:d@h2:2/v"), "[{h1:1 a b} {h2:2 c d}] v"},
		{"credentials for the first only", conf("rabbit://a:b@h1,h2"), "[{h1:5672 a b} {h2:5672 guest guest}] /"},
		{"no host", conf("rabbit://"), "[{localhost:5672 guest guest}] /"},
		{"Kolla's vhost", conf("rabbit://u:p@h//"), want},
		{"a vhost with a slash", conf("rabbit://u:p@h//nova"), "[{h:5672 u p}] /nova"},
		{"an escaped vhost", conf("rabbit://u:p@h/%2Fnova"), "[{h:5672 u p}] /nova"},
		{"IPv6", conf("rabbit://u:p@[::1]:1,u:p@[::2]"), "[{[::1]:1 u p} {[::2]:5672 u p}] /"},
		{"the old scheme", conf("kombu://u:p@h:/"), want},
		{"escapes", conf("rabbit://u%40x:%2F%2c+%zz%@h"), "[{h:5672 u@x /,+%zz%}] /"},
		{"punctuation", conf(`rabbit://u:a@b:c;d"e\f=@h`), `[{h:5672 u a@b:c;d"e\f=}] /`},
		{"dollar signs", conf(`rabbit://u:$$a\$b$1$@h`), "[{h:5672 u $a$b$1$}] /"},
		{"references", conf("rabbit://u:${other.word}@$host/", "host = $my_ip", "my_ip = h", "[other]", "word = p"), want},
		{"quotes", conf(`"` + plain + `"`), want},
		{"a colon for the equals sign", "[DEFAULT]\ntransport_url: '" + plain + "'", want},
		{"a continuation", conf("rabbit://a:b@h1,", "  c:d@h2/"), "[{h1:5672 a b} {h2:5672 c d}] /"},
		{"the last value counts", conf("rabbit://old", "[api]", "[DEFAULT]", "transport_url="+plain), want},
		{"comments", conf(plain, "#transport_url = rabbit://old", ";transport_url = rabbit://old"), want},
		{"notifications", conf(plain, "[oslo_messaging_notifications]", "transport_url = rabbit://other"), want},
		{"BOM and CRLF", "\ufeff[DEFAULT]\r\n\r\ntransport_url = " + plain + "\r\n", want},
		{"CR", "[DEFAULT]\rtransport_url = " + plain + "\r", want},
		{"TLS", conf(plain, "[OSLO_messaging_rabbit]", "ssl = True"), want + " TLS"},
		{"TLS by its old name", conf(plain, rabbitSection, "rabbit_use_ssl = on"), want + " TLS"},
		{"TLS in the query", conf(plain + "?heartbeat_rate=2&ssl=1"), want + " TLS"},
		{"the query overrides", conf(plain+"?ssl=0", rabbitSection, "ssl = true"), want},
		{"unused TLS files", conf(plain, rabbitSection, "ssl_ca_file = /missing"), want},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := readTransport(writeFile(t, c.text))
			if err != nil || describe(got) != c.want {
				t.Errorf("got %s, %v; want %s", describe(got), err, c.want)
			}
		})
	}
}

func TestReadTransportFromADirectory(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"10.conf": conf("rabbit://old?ssl=0", rabbitSection, "ssl = yes"),
		"20.conf": conf("rabbit://u:p@h"), "30.conf.bak": conf("rabbit://old"), ".40.conf": "an editor's file"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := readTransport(dir); err != nil || describe(got) != "[{h:5672 u p}] / TLS" {
		t.Errorf("got %s, %v", describe(got), err)
	}
}

func TestBadFileIsExplainedWithoutItsPassword(t *testing.T) {
	const url = "rabbit://u:s3cret@h"
	for _, c := range []struct{ name, text, want string }{
		{"empty", "", "not set in the section [DEFAULT]"},
		{"a section in lower case", "[default]\ntransport_url = " + url, "not set in the section [DEFAULT]"},
		{"only the URL", url, "line 1 is outside a section"},
		{"only a password", "s3cret", "line 1 is neither"},
		{"an open section", "[DEFAULT\ntransport_url = " + url, "line 1 is neither"},
		{"indented", "[DEFAULT]\n  transport_url = " + url, "line 2 is indented"},
		{"another driver", conf("amqp://u:s3cret@h"), "only RabbitMQ"},
		{"no scheme", conf("u:s3cret@h"), "only RabbitMQ"},
		{"no host", conf("rabbit://u:s3cret"), "invalid host or port in entry 1"},
		{"a port that is too high", conf(url + ":65536"), "invalid host or port"},
		{"a slash in the password", conf("rabbit://u:1/s3cret@h"), "write %2F"},
		{"a hash in the password", conf("rabbit://u:a@s3cret#b@h"), "write %2F"},
		{"a comma in the password", conf("rabbit://u:1,s3cret@h"), "write %2F"},
		{"an at sign and a comma", conf("rabbit://u:a@s3cret,b@h"), "write %2F"},
		{"a dollar sign in the password", conf("rabbit://u:$s3cret@h"), "write $$"},
		{"Nova's default for my_ip", conf("rabbit://u:s3cret@$my_ip"), "set my_ip in [DEFAULT], or write the address"},
		{"my_ip by way of another option", conf("rabbit://u:s3cret@$a", "a = ${DEFAULT.my_ip}"), "set my_ip"},
		{"another of Nova's defaults", conf("rabbit://u:s3cret@$host"), "not set here: set it"},
		{"the usual state_path", conf(url, rabbitSection, "ssl = 1", "ssl_ca_file = $state_path/missing"),
			"open /var/lib/nova/missing"},
		{"another state_path", conf(url, "state_path = /x", rabbitSection, "ssl = 1", "ssl_ca_file = $state_path/missing"),
			"open /x/missing"},
		{"circular references", conf("$a", "a = $transport_url"), "refers with $"},
		{"a bad boolean", conf(url + "?ssl=s3cret"), "ssl is neither true nor false"},
		{"an empty boolean", conf(url, rabbitSection, "ssl ="), "ssl is neither true nor false"},
		{"a missing CA", conf(url + "?ssl=1&ssl_ca_file=/missing"), "ssl_ca_file: open /missing"},
		{"no certificate in the CA", conf(url + "?ssl=1&ssl_ca_file=tls.go"), "no PEM certificate"},
		{"a missing certificate", conf(url + "?ssl=1&ssl_cert_file=/missing"), "ssl_cert_file"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := writeFile(t, c.text)
			err := CheckFile(path)
			if !safefile.IsLocal(err) || !strings.HasPrefix(err.Error(), path+": ") ||
				!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "s3cret") {
				t.Errorf("got %v, want %s", err, c.want)
			}
		})
	}
}

func TestIDDependsOnlyOnAddressesAndVhost(t *testing.T) {
	id := func(url string) string {
		parsed, _, err := parseURL(url)
		if err != nil {
			t.Fatal(err)
		}
		return parsed.id()
	}
	reference := id("rabbit://u:p@h1,u:p@h2/v")
	if !regexp.MustCompile(`^[a-f0-9]{12}$`).MatchString(reference) {
		t.Errorf("the ID is %q", reference)
	}
	for url, same := range map[string]bool{
		"rabbit://x:y@H2:5672,x:y@h1/v?ssl=1": true,
		"rabbit://u:p@h1,u:p@h2/w":            false,
		"rabbit://u:p@h1,u:p@h3/v":            false,
		"rabbit://u:p@h1,u:p@h2:1/v":          false,
	} {
		if (id(url) == reference) != same {
			t.Errorf("%s: the same ID is %t", url, !same)
		}
	}
}

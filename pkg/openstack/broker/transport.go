package broker

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

const (
	// defaultPort is oslo.messaging's, with TLS too.
	defaultPort   = "5672"
	driverSection = "oslo_messaging_rabbit"
)

// transport is the way to one vhost of one RabbitMQ cluster.
type transport struct {
	nodes []node
	vhost string
	// tls is nil for plain connections.
	tls *tls.Config
	// external selects the login by the client's certificate.
	external bool
}

type node struct{ address, user, password string }

// id identifies the cluster and the vhost, by the nodes' addresses in any order. The server property cluster_name
// would not do: separate clusters can share a name, and by default each node of a cluster reports its own.
func (t transport) id() string {
	var addresses []string
	for _, n := range t.nodes {
		addresses = append(addresses, strings.ToLower(n.address))
	}
	slices.Sort(addresses)
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(addresses), ",") + "/" + t.vhost))
	return fmt.Sprintf("%x", sum[:6])
}

// distinctNodes returns the first entry for each address, so that no node has two votes.
func (t transport) distinctNodes() (nodes []node) {
	for _, n := range t.nodes {
		if !slices.ContainsFunc(nodes, func(m node) bool { return strings.EqualFold(m.address, n.address) }) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// CheckFile returns an error if a file does not describe a broker. It does not touch the network.
func CheckFile(path string) error {
	_, err := readTransport(path)
	return err
}

// readTransport reads [DEFAULT] transport_url and the driver's options. Its error is a safefile.Error.
func readTransport(path string) (transport, error) {
	var t transport
	o, err := readOptions(path)
	if err == nil {
		t, err = o.transport()
	}
	if err != nil {
		return t, safefile.Errorf("%s: %w", path, err)
	}
	return t, nil
}

func (o options) transport() (transport, error) {
	text, err := o.get(defaultSection, "transport_url")
	if err != nil {
		return transport{}, err
	}
	if text == "" {
		return transport{}, errors.New("transport_url is not set in the section [DEFAULT]")
	}
	t, query, err := parseURL(text)
	if err != nil {
		return t, fmt.Errorf("transport_url %w", err)
	}
	d := driverOptions{file: o, query: query}
	t.external = d.text("rabbit_login_method") == "EXTERNAL"
	if d.boolean("ssl", "rabbit_use_ssl") {
		t.tls, err = d.tls()
	}
	return t, cmp.Or(d.err, err)
}

// errUnescaped avoids showing a part of a password as the name of a host or a vhost.
var errUnescaped = errors.New("seems to have one of / ? # , in a password: write %2F, %3F, %23 or %2C")

// parseURL follows oslo.messaging's TransportURL.parse. net/url cannot: each host has its own user and password.
func parseURL(text string) (t transport, query url.Values, err error) {
	scheme, rest, _ := strings.Cut(strings.NewReplacer("\n", "", "\t", "").Replace(text), "://")
	if scheme = strings.ToLower(scheme); scheme != "rabbit" && scheme != "kombu" {
		return t, nil, errors.New("does not begin with rabbit://: only RabbitMQ is supported")
	}
	if end := strings.IndexAny(rest, "/?#"); end >= 0 && strings.Contains(rest[end:], "@") {
		return t, nil, errUnescaped
	}
	rest, _, _ = strings.Cut(rest, "#")
	rest, rawQuery, _ := strings.Cut(rest, "?")
	hosts, vhost, _ := strings.Cut(rest, "/")
	t.vhost = cmp.Or(unescape(vhost), "/")
	entries := strings.FieldsFunc(hosts, func(c rune) bool { return c == ',' })
	for i, entry := range entries {
		if i > 0 && strings.Contains(entry, "@") && !(hasPassword(entries[i-1]) && hasPassword(entry)) {
			return t, nil, errUnescaped
		}
		n, ok := parseNode(entry)
		if !ok {
			return t, nil, fmt.Errorf("has an invalid host or port in entry %d: expected user:password@host:port", i+1)
		}
		t.nodes = append(t.nodes, n)
	}
	if len(t.nodes) == 0 { // as in oslo.messaging
		t.nodes = []node{{net.JoinHostPort("localhost", defaultPort), "guest", "guest"}}
	}
	query, _ = url.ParseQuery(rawQuery) // Python skips malformed pairs too
	return t, query, nil
}

func hasPassword(entry string) bool {
	return strings.Contains(entry[:max(strings.LastIndex(entry, "@"), 0)], ":")
}

var hostAndPort = regexp.MustCompile(`^(?:\[([^\]\s]+)\]|([^\[\]:\s]+))(?::(\d*))?$`)

func parseNode(entry string) (node, bool) {
	at := strings.LastIndex(entry, "@")
	user, password, _ := strings.Cut(entry[:max(at, 0)], ":")
	match := hostAndPort.FindStringSubmatch(strings.TrimSpace(entry[at+1:]))
	if match == nil {
		return node{}, false
	}
	host, port := match[1]+match[2], cmp.Or(match[3], defaultPort)
	_, err := strconv.ParseUint(port, 10, 16)
	return node{net.JoinHostPort(host, port), cmp.Or(unescape(user), "guest"), cmp.Or(unescape(password), "guest")},
		err == nil
}

var escape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// unescape leaves a percent sign alone that begins no escape, as Python does.
func unescape(text string) string {
	return escape.ReplaceAllStringFunc(text, func(match string) string {
		plain, _ := url.PathUnescape(match)
		return plain
	})
}

// driverOptions reads the section [oslo_messaging_rabbit], which the query of transport_url overrides.
type driverOptions struct {
	file  options
	query url.Values
	// err is the first error of any read.
	err error
}

// lookup returns an option, and whether it is set. Its further names are deprecated ones.
func (d *driverOptions) lookup(names ...string) (value string, set bool) {
	if value := d.query.Get(names[0]); value != "" {
		return value, true
	}
	for _, name := range names {
		if _, set := d.file[option{driverSection, name}]; set {
			value, err := d.file.get(driverSection, name)
			d.err = cmp.Or(d.err, err)
			return value, true
		}
	}
	return "", false
}

func (d *driverOptions) text(names ...string) string {
	value, _ := d.lookup(names...)
	return value
}

// boolean rejects an empty value, as oslo.config does: "ssl =" must not send a password in the clear.
func (d *driverOptions) boolean(names ...string) bool {
	value, set := d.lookup(names...)
	if !set {
		return false
	}
	switch strings.ToLower(value) {
	case "true", "1", "on", "yes":
		return true
	case "false", "0", "off", "no":
	default:
		d.err = cmp.Or(d.err, fmt.Errorf("%s is neither true nor false", names[0]))
	}
	return false
}

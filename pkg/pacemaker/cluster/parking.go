package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// This file reads and writes what parking keeps in the CIB. Packages parking, depart and maintenance say when.

// Departure is what is known about why a remote node is parked.
type Departure string

const (
	// NotParked is the zero value.
	NotParked Departure = ""
	// Left: the host has not announced a reboot. It shuts down, has stopped its pacemaker_remote, is in maintenance, or
	// has left without a word.
	Left Departure = "left"
	// Rebooting: the host has announced a reboot.
	Rebooting Departure = "reboot"
)

// The prefixes of the IDs, which end with the node's name.
const (
	parkPrefix   = cib.ParkPrefix
	rebootPrefix = "nova-evac-reboots-"
	shieldPrefix = cib.ShieldPrefix
	awayName     = "away-"
	awayPrefix   = "nova-evac-" + awayName
)

// UnparksAttribute is set for each controller whose supervisor unparks hosts.
const UnparksAttribute Attribute = "nova-evac-unparks"

func departureOf(c cib.Config, node string) Departure {
	switch {
	case !c.IDs[parkPrefix+node]:
		return NotParked
	case c.IDs[rebootPrefix+node]:
		return Rebooting
	}
	return Left
}

// ParkedNodes returns the remote nodes that are parked.
func ParkedNodes(c cib.Config) []string { return nodesWithID(c, parkPrefix) }

func nodesWithID(c cib.Config, prefix string) (nodes []string) {
	for id := range c.IDs {
		if node, found := strings.CutPrefix(id, prefix); found {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// parkConstraint bans a connection from all nodes. A reboot is a second, redundant expression: the constraint of another
// writer can then be merged into this one, and erases nothing.
func parkConstraint(node string, why Departure) *cib.Element {
	everywhere := func(id string) *cib.Element {
		return cib.NewElement("expression", "id", id, "attribute", "#uname", "operation", "defined")
	}
	rule := cib.NewElement("rule", "id", "nova-evac-parking-"+node, "score", "-INFINITY").
		Add(everywhere("nova-evac-everywhere-" + node))
	if why == Rebooting {
		rule.Add(everywhere(rebootPrefix + node))
	}
	return cib.NewElement("rsc_location", "id", parkPrefix+node, "rsc", node).Add(rule)
}

// shield has Pacemaker ignore a failed start of a connection. Pacemaker fences a node whose connection has failed and
// may run nowhere (get_remote_node_state), so a ban alone would have a host fenced that is being connected to.
func shield(connection cib.Primitive) *cib.Element {
	id := shieldPrefix + connection.ID
	start := cib.NewElement("op", "id", id, "name", "start", "interval", "0", "on-fail", "ignore")
	if own, configured := connection.Operation("start"); configured {
		start = cib.NewElement("op", "id", own.ID).Add(
			cib.NewElement("meta_attributes", "id", id).Add(
				cib.NewElement("nvpair", "id", "nova-evac-ignore-"+connection.ID, "name", "on-fail", "value", "ignore")))
	}
	return cib.NewElement("primitive", "id", connection.ID).Add(cib.NewElement("operations").Add(start))
}

// Parking parks and unparks remote nodes. Its methods are idempotent.
type Parking struct{}

// CanUnpark is View.CanUnpark with the attribute's current values.
func (Parking) CanUnpark(ctx context.Context, view View) (bool, error) {
	able, err := UnparksAttribute.Values(ctx)
	return view.CanUnpark(able), err
}

// CanUnpark reports whether supervisors run, and each of them unparks hosts. able has the values of UnparksAttribute.
// An unclean controller does not count: Pacemaker shows its supervisor until the fencing has succeeded, but drops its
// attributes at once.
func (v View) CanUnpark(able map[string]string) bool {
	found := false
	for controller, runs := range v.Supervisors {
		if !runs || v.Nodes[controller].Unclean {
			continue
		}
		if able[controller] == "" {
			return false
		}
		found = true
	}
	return found
}

// CheckParkable returns an error unless a host may be parked in a cluster. canUnpark is Parking.CanUnpark.
func CheckParkable(ctx context.Context, canUnpark func(context.Context, View) (bool, error), view View) error {
	if !view.Quorum {
		return errors.New("the cluster has no quorum")
	}
	able, err := canUnpark(ctx, view)
	if err == nil && !able {
		err = errors.New("no supervisor runs, or one is still starting")
	}
	return err
}

// Announce parks a node to which the cluster is connected. It writes only one constraint, so a compute host needs no
// other access to the CIB. refused is false if the write may have succeeded despite the error: it ends the connection
// over which its reply travels.
func (Parking) Announce(ctx context.Context, node string, why Departure) (refused bool, err error) {
	_, code, err := run(ctx, 0, "cibadmin", "--create", "--scope", "constraints", "--xml-text",
		parkConstraint(node, why).String())
	if err == nil || code == tools.ExitExists {
		return false, nil
	}
	return code > 0, fmt.Errorf("park %s: %w", node, err)
}

// Park parks a node in any state. It writes the ban and the shield in one transaction.
func (Parking) Park(ctx context.Context, node string) error {
	c, err := ReadConfig(ctx)
	if err != nil {
		return fmt.Errorf("park %s: %w", node, err)
	}
	connection, _ := c.Primitive(node)
	if !connection.IsConnection() {
		return fmt.Errorf("park %s: it has no connection resource", node)
	}
	resource := shield(connection)
	if connection.Group != "" {
		resource = cib.NewElement("group", "id", connection.Group).Add(resource)
	}
	change := cib.NewElement("configuration").Add(cib.NewElement("resources").Add(resource),
		cib.NewElement("constraints").Add(parkConstraint(node, Left)))
	_, _, err = run(ctx, 0, "cibadmin", "--modify", "--scope", "configuration", "--xml-text", change.String())
	if err != nil {
		return fmt.Errorf("park %s: %w", node, err)
	}
	return nil
}

// Unpark lets the cluster connect to a node. c is the current state of its connection, which must not be Connecting if
// it has a shield: the start would count as failed.
func (Parking) Unpark(ctx context.Context, node string, c Connection) (err error) {
	if c.Shielded && c.StartFailed { // a failed start excludes its controller until failure-timeout, if one is set
		_, _, err = run(ctx, 0, "crm_resource", "--cleanup", "--resource", node)
	}
	if c.Shielded && err == nil {
		err = deleteElement(ctx, shieldPrefix+node)
	}
	if c.IsParked() && err == nil {
		err = deleteElement(ctx, parkPrefix+node)
	}
	if err != nil {
		return fmt.Errorf("unpark %s: %w", node, err)
	}
	return nil
}

// SetAway sets or clears the mark of Coverage.Away.
func (Parking) SetAway(ctx context.Context, node string, away bool) (err error) {
	if away {
		err = putNote(ctx, awayName+node, "yes")
	} else {
		err = deleteElement(ctx, awayPrefix+node)
	}
	if err != nil {
		return fmt.Errorf("note whether %s is away: %w", node, err)
	}
	return nil
}

// putNote creates or replaces a value of cib.Config.Notes.
func putNote(ctx context.Context, name, value string) error {
	note := cib.NewElement("crm_config").Add(
		cib.NewElement("cluster_property_set", "id", cib.RecordsSetID).Add(
			cib.NewElement("nvpair", "id", cib.RecordsSetID+"-"+name, "name", name, "value", value)))
	_, _, err := run(ctx, 0, "cibadmin", "--modify", "--scope", "crm_config", "--xml-text", note.String())
	return err
}

// deleteElement deletes the element of the configuration with an ID, if there is one. An ID contains no quote.
func deleteElement(ctx context.Context, id string) error {
	_, code, err := run(ctx, 0, "cibadmin", "--delete", "--xpath", "/cib/configuration//*[@id='"+id+"']")
	if code == tools.ExitNoSuch {
		return nil
	}
	return err
}

// KeepParked gives each parked node an entry in the CIB's status section, which is empty when the cluster starts.
// Pacemaker fences a node without one unless it can connect to it (unpack_handle_remote_attrs; seen on 2.1.5 and
// 3.0.0). That is no documented interface. settled is true once the entries exist in a cluster with a DC and quorum.
//
// It must not change the configuration: before the controllers have compared their copies, that could make an old one
// win.
func (Parking) KeepParked(ctx context.Context) (settled bool, err error) {
	text, err := ReadCIB(ctx)
	if err != nil {
		return false, err
	}
	c, err := cib.Parse(text)
	if err != nil {
		return false, err
	}
	status := cib.NewElement("status")
	for _, node := range ParkedNodes(c) {
		if stateOf(c.Status, node) == nil {
			status.Add(cib.NewElement("node_state", "id", node, "uname", node, "remote_node", "true"))
		}
	}
	if len(status.Children) == 0 {
		return c.Quorate, nil
	}
	_, _, err = run(ctx, 0, "cibadmin", "--modify", "--scope", "status", "--xml-text", status.String())
	return false, err
}

// departingAttribute lets a host find its node's name. crm_node is not among the tools of a remote node on Debian 13.
const departingAttribute Attribute = "nova-evac-departing"

// OwnNode returns the name under which the cluster knows this machine. token must differ from that of any other caller.
func (Parking) OwnNode(ctx context.Context, token string) (string, error) {
	if err := departingAttribute.setHere(ctx, token); err != nil {
		return "", err
	}
	tokens, err := departingAttribute.Values(ctx)
	for node, value := range tokens {
		if value == token {
			return node, nil
		}
	}
	if err == nil {
		err = errIncomplete("attrd_updater", "this node")
	}
	return "", err
}

// Link is the state of the cluster's connection, as its remote node sees it.
type Link int

const (
	// LinkOpen: the cluster answers, or nothing is known.
	LinkOpen Link = iota
	// LinkClosed: the cluster is certainly not connected.
	LinkClosed
	// LinkSilent: a query gets no answer, because the connection's controller has failed or is cut off.
	LinkSilent
)

// Link probes the connection of this remote node. Of Pacemaker's tools, only cibadmin has an exit code for a closed one
// on both 2.1.5 and 3.0.0.
func (Parking) Link(ctx context.Context) Link {
	const timeout = 4 * time.Second // Pacemaker's tools give up after five seconds or more, with various exit codes
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch _, _, err := run(ctx, 0, "cibadmin", "--query", "--scope", "nodes"); {
	case ctx.Err() != nil:
		return LinkSilent
	case tools.Away(err):
		return LinkClosed
	}
	return LinkOpen
}

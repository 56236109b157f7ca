package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// Access is what the cluster's ACLs show to a remote node.
type Access struct {
	// State is true if crm_mon shows it the quorum, and its own state. Records is true if it would see a record.
	State, Records bool
}

// AccessOf has Pacemaker's tools read a copy of a CIB as each of the nodes. It tries one node for each set of roles.
func AccessOf(ctx context.Context, text []byte, nodes []string) (map[string]Access, error) {
	c, err := cib.Parse(text)
	if err != nil {
		return nil, err
	}
	file, err := copyWithRecord(text)
	if err != nil {
		return nil, fmt.Errorf("test the ACLs: %w", err)
	}
	defer os.Remove(file)
	whole, err := viewAs(ctx, file, "root")
	if err != nil {
		return nil, err
	}
	byRoles, all := map[string]Access{}, map[string]Access{}
	for _, node := range nodes {
		isOwn := func(role string) bool { return role == cib.ParkRole(node).ID }
		roles := fmt.Sprint(slices.DeleteFunc(c.RolesOf(node), isOwn))
		if _, tried := byRoles[roles]; !tried {
			if byRoles[roles], err = accessAs(ctx, file, node, whole); err != nil {
				return nil, err
			}
		}
		all[node] = byRoles[roles]
	}
	return all, nil
}

// trialRecordID is the ID of the record in the copy.
const trialRecordID = "nova-evac-host-acl-trial"

// copyWithRecord writes a CIB with one more record to a temporary file. A query cannot tell a hidden record from none.
func copyWithRecord(text []byte) (path string, err error) {
	root, err := cib.ParseElement(text)
	if err != nil {
		return "", err
	}
	options := root.Child("configuration").Child("crm_config")
	if options == nil {
		return "", cib.ErrNoConfiguration
	}
	isRecords := func(set *cib.Element) bool { return set.Attr("id") == cib.RecordsSetID }
	if !slices.ContainsFunc(options.Children, isRecords) {
		options.Add(cib.NewElement("cluster_property_set", "id", cib.RecordsSetID))
	}
	options.Children[slices.IndexFunc(options.Children, isRecords)].Add(
		cib.NewElement("nvpair", "id", trialRecordID, "name", "host-acl-trial", "value", "trial"))
	file, err := os.CreateTemp("", "nova-evac-cib-") // only its owner can read it
	if err != nil {
		return "", err
	}
	_, err = file.WriteString(root.String())
	if err = errors.Join(err, file.Close()); err != nil {
		return "", errors.Join(err, os.Remove(file.Name()))
	}
	return file.Name(), nil
}

// accessAs tests what a user sees of a CIB file. whole is what root sees.
func accessAs(ctx context.Context, file, user string, whole View) (a Access, err error) {
	const record = "//nvpair[@id='" + trialRecordID + "' and @value]"
	out, code, err := runAs(ctx, file, user, "cibadmin", "--query", "--xpath", record)
	if code < 0 { // any exit code is the tool's answer
		return a, err
	}
	view, viewErr := viewAs(ctx, file, user)
	state := viewErr == nil && view.Quorum == whole.Quorum && view.Nodes[user] == whole.Nodes[user]
	return Access{State: state, Records: len(out) > 0}, ctx.Err()
}

func viewAs(ctx context.Context, file, user string) (View, error) {
	out, _, err := runAs(ctx, file, user, "crm_mon", crmMon...)
	if err != nil {
		return View{}, err
	}
	view, _, err := parse(out)
	return view, err
}

// runAs runs a tool on a CIB file, under the ACLs of a user.
func runAs(ctx context.Context, file, user, tool string, args ...string) ([]byte, int, error) {
	return run(ctx, 0, "env", append([]string{"CIB_file=" + file, "CIB_user=" + user, tool}, args...)...)
}

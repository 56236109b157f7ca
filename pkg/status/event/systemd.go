package event

import (
	"strconv"
	"strings"

	"github.com/coreos/go-systemd/v22/journal"
)

// messageIDs are the MESSAGE_IDs in systemd's journal. They never change.
var messageIDs = map[Name]string{
	Fenced:            "af88d79855f547cc86e0ee19ae9ff8d7",
	BMCLogged:         "9b7c41e0d5a2483f8e16c03b72f4ad59",
	Begun:             "0c0de57777f94d2fba1eef7b2a7282ec",
	Held:              "01ad3d5201d94e15b30c145c82adca22",
	Resumed:           "bf5bfa4721a6444bbe45c3a172041bcf",
	TakenOver:         "6d5f6642494d4e30886bbed220c50528",
	Failed:            "6670de4d014842f4afa89d0cf20a1e8a",
	Evacuated:         "ef36608fe55041bb96192fdf08d9e320",
	Unfenced:          "a297608e07334da1b02106c5cecddbbc",
	Unprotected:       "ffd198b619b849d6ae2b5e5569635a76",
	ReturnedToService: "ebe34fb5eb92490e85d052cae18808c5",
	NeedsLook:         "94080e5d8dd3713d5c39be40851d3726",
	Working:           "1409a447f73042d03d91b85dd7869e44",
	NotVerified:       "27bfc254221b9f60c8b3593d4fb0b89a",
	DiskReplaced:      "5c1f0e7ab3d24c69a8e4f27d90b6c813",
	Returning:         "22e69052686911eb868715964172ddee",
	Waiting:           "60f74cafcbc55a1a74b161408be23924",
	NeedsOperator:     "60e031e95d6bfa814eeac7ce901772bf",
	Resolved:          "3f69a071bb2c0db31178483cadf0da98",
	Asked:             "b291c1351e91e2b701489511d8485c5b",
	Maintenance:       "df8abb2d460199659550f9bd1e3e71fc",
	GuestCrashed:      "1d18b9aa10354418b63b08170b5cde0a",
	GuestHung:         "e3b1a7c85f9d4026b4c87d1a60f52e97",
	Spared:            "30e522604bf34853ba82becdb2c61c98",
	GuestRestarted:    "f089dad03d2b46cfbace0cce56e4cee0",
	GuestRemoved:      "638ffbed6069498e8db270b8be34be20",
	Cleared:           "68b54abfb0bd1243dd7d1968726c6c87",
}

// ToSystemd writes a notification to systemd's journal, and may block on journald. Without journald it does nothing.
func ToSystemd(n Notification) error {
	if !journal.Enabled() {
		return nil
	}
	priority := journal.PriNotice
	switch n.Name {
	case Unfenced, Unprotected, Held, Failed, TakenOver, NeedsLook, NotVerified, NeedsOperator, GuestCrashed, DiskReplaced,
		GuestHung:
		priority = journal.PriWarning
	}
	if n.isPart() { // its group has alerted the reader; the part is for a search by host
		priority = journal.PriDebug
	}
	fields := map[string]string{
		"MESSAGE_ID": messageIDs[n.Name], "SYSLOG_IDENTIFIER": "nova-evac",
		"NOVA_EVAC_ID": n.ID, "NOVA_EVAC_EVENT": string(n.Name),
		"NOVA_EVAC_HOST": n.Host, "NOVA_EVAC_GENERATION": strconv.Itoa(n.Generation),
		"NOVA_EVAC_URGENCY": n.Urgency.String(),
	}
	for name, value := range map[string]string{
		"NOVA_EVAC_NODE": n.Node, "NOVA_EVAC_INSTANCE": n.Instance, "NOVA_EVAC_HOSTS": strings.Join(n.Hosts, " "),
		"NOVA_EVAC_CAUSE": string(n.Cause), "NOVA_EVAC_PART_OF": n.PartOf,
		"NOVA_EVAC_PROJECT_ID": n.Project, "NOVA_EVAC_PROJECT_NAME": n.ProjectName,
		"NOVA_EVAC_OWNER": n.Owner, "NOVA_EVAC_REASON": n.Reason, "NOVA_EVAC_REASON_CODE": string(n.ReasonCode),
	} {
		if value != "" {
			fields[name] = value
		}
	}
	return journal.Send(n.plainText(), priority, fields)
}

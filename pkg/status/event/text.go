package event

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// withText returns the notification with its Text. It removes control characters: chats display them, and journalctl
// hides any message that has an escape character.
func (n Notification) withText() Notification {
	for _, text := range []*string{
		&n.Host, &n.Node, &n.Instance, &n.InstanceName, &n.Project, &n.ProjectName, &n.Owner, &n.Reason,
	} {
		*text = screen.OneLine(*text)
	}
	n.Text = n.text(codeSpans)
	return n
}

// plainText is like Text, for readers that interpret no markup.
func (n Notification) plainText() string { return n.text(func(text string) string { return text }) }

var (
	// inert replaces what would end a code span, and what chats interpret even inside one: Slack's <!channel> and
	// <URL|label>, which Mattermost translates too, and URLs.
	inert = strings.NewReplacer("`", "'", "<", "‹", ">", "›", "://", "[:]//", "www.", "www[.]")
	// mention matches an @ at the beginning of a word.
	mention = regexp.MustCompile(`(^|[^\pL\pN])@+`)
)

// codeSpans puts each line of a status text into a code span, where Markdown has no mentions, links or emphasis. A
// tenant's words can be anywhere in such a text: in the names of instances, and in Nova's errors.
func codeSpans(text string) string {
	var spans []string
	for _, line := range record.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			spans = append(spans, "`"+mention.ReplaceAllString(inert.Replace(line), "$1＠")+"`")
		}
	}
	return strings.Join(spans, " ")
}

// text returns what happened, why, and what to do, in whole sentences. A final command has no period after it, so that
// it can be pasted. quote is applied to each part that a tenant may have written.
func (n Notification) text(quote func(string) string) string {
	prefix := "nova-evac: "
	if n.Late {
		prefix = "nova-evac (this began earlier): "
	}
	return screen.OneLine(prefix + n.sentences(quote))
}

func (n Notification) sentences(quote func(string) string) string {
	host, what := hostname.Abridged(n.hosts(), minGroup), ""
	if host == record.AllHosts {
		host = "all hosts"
	}
	instance := quote(record.QuoteName(cmp.Or(n.InstanceName, n.Instance)))
	if n.Project != "" {
		instance += " (project " + quote(record.QuoteName(cmp.Or(n.ProjectName, n.Project))) + ")"
	}
	evacuated := fmt.Sprintf("Instance %s, evacuated from %s,", instance, host)
	if n.Instance == "" { // another supervisor has probed it
		evacuated = "An instance that was evacuated from " + host
	}
	started := evacuated
	switch {
	case n.restarted && n.Instance == "":
		started = "An instance that nova-evac has started on " + host
	case n.restarted:
		started = fmt.Sprintf("Instance %s, which nova-evac has started on %s,", instance, host)
	}
	switch n.Name {
	case Fenced:
		what = host + " was fenced."
	case BMCLogged:
		what = "Around the failure of " + host + ", its BMC has logged:"
	case Begun:
		what = "The evacuation of " + host + " has begun."
	case Held:
		what = "The evacuation of " + host + " is held."
	case Resumed:
		what = "The evacuation of " + host + " has resumed."
	case TakenOver:
		return n.Owner + " has taken over the evacuation of " + host + ", because " + n.Reason + "."
	case Failed:
		what = fmt.Sprintf("Instance %s of %s could not be evacuated. nova-evac retries.", instance, host)
	case Evacuated:
		what = fmt.Sprintf("%s is evacuated: %d of its %d instances are on other hosts.", host, n.Done, n.Total)
	case Returning:
		what = host + " is returning to service."
		if n.BootCause == record.HostFailed {
			what = host + " has failed, and has rebooted without a fencing."
		} else if n.Cause == status.Rebooted {
			what = host + " has rebooted without a fencing, which has left guests off."
		}
	case ReturnedToService:
		what = fmt.Sprintf(cmp.Or(deletionTexts[n.Cause], deletionTexts[status.Unknown]), host)
	case NeedsLook:
		what = started + " needs a look."
	case DiskReplaced:
		what = evacuated + " may have lost its data."
	case Working:
		what = started + " works now."
	case NotVerified:
		return "The instances evacuated from " + host + " cannot be verified: " + n.Reason + "."
	case GuestCrashed:
		what = fmt.Sprintf("The guest of instance %s has crashed on %s.", instance, host)
	case GuestHung:
		what = fmt.Sprintf("The guest of instance %s does not answer on %s.", instance, host)
	case GuestRestarted:
		what = fmt.Sprintf("Instance %s is being restarted on %s after its crash.", instance, host)
	case GuestRemoved:
		what = fmt.Sprintf("The leftover guest of instance %s, of %s, is shut down.", instance, host)
	case Spared:
		what = host + " was unreachable, and is back. Its power was not cut."
	case Cleared:
		what = clearedTexts[n.ended] + ": " + host + "."
	default:
		what = fmt.Sprintf(announcedTexts[n.Name], host)
	}
	if n.Name == NeedsOperator && n.down > 0 {
		what += fmt.Sprintf(" Instances that are down, or may be: %d.", n.down)
	}
	return what + " " + quote(n.Reason)
}

var (
	// announcedTexts fit one host and several.
	announcedTexts = map[Name]string{
		NeedsOperator: "YOU HAVE TO ACT for %s.",
		Resolved:      "You no longer have to act for %s.",
		Waiting:       "Waiting: %s.",
		Unfenced:      "Instances may be down on %s.",
		Unprotected:   "WARNING for %s.",
		Asked:         "Unreachable, and probed before fencing: %s.",
		Maintenance:   "In maintenance: %s.",
	}
	clearedTexts = map[Name]string{
		Unfenced:    "No longer listed with instances that may be down",
		Unprotected: "No longer listed as unprotected",
		Asked:       "No longer probed before fencing",
		Maintenance: "No longer in maintenance",
	}
	deletionTexts = map[status.Cause]string{
		Returned:  "%s is back in service.",
		Forgotten: "An operator has deleted the record of %s. nova-evac does not return the host to service.",
		RecordLost: "The record of %s has vanished before its evacuation ended. " +
			"nova-evac restores it if Nova still marks the host as fenced.",
		status.Unknown: "The record of %s is gone. " +
			"The host has returned, unless an operator has run nova-evac forget or the record was lost.",
	}
)

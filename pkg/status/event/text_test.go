package event

import (
	"regexp"
	"strings"
	"testing"
)

func TestTenantTextStaysText(t *testing.T) {
	codeSpan := regexp.MustCompile("`[^`]+`")
	for _, name := range []string{
		"@channel", "x @here @all @everyone", "@@channel", "<!channel>", "<https://example.invalid|fix>", "<@U123>",
		"[fix](https://example.invalid)", "![](//example.invalid/a.png)", "www.example.invalid", "**now** _now_ ~now~",
		"a` @channel `b", "``` @channel", "a\\", "a\n# @channel\r\n> b", "a | @channel | b", "<at>everyone</at>",
		"\x1b[31m\u202e",
	} {
		for event := range messageIDs {
			if event == TakenOver || event == NotVerified { // their reasons are nova-evac's own words
				continue
			}
			n := Notification{Name: event, Host: "c1", Instance: "id", InstanceName: "A" + name + "Z",
				Reason: "Instance " + name + " has failed. | To retry: nova-evac retry c1", ended: Unfenced}.withText()
			harmless := Notification{Name: event, Host: "c1", Instance: "id", Reason: "x", ended: Unfenced}.withText()
			prose := func(n Notification) string { return strings.TrimSpace(codeSpan.ReplaceAllString(n.Text, "")) }
			if prose(n) != prose(harmless) {
				t.Errorf("%s: %q is outside a code span: %s", event, name, n.Text)
			}
			if regexp.MustCompile(`[<>\n\r\x1b\x{202e}]|://|www\.|\W@`).MatchString(n.Text) {
				t.Errorf("%s: %q has markup that works in a code span: %s", event, name, n.Text)
			}
			if !strings.HasSuffix(n.Text, "`To retry: nova-evac retry c1`") {
				t.Errorf("%s: the command cannot be copied: %s", event, n.Text)
			}
			if plain := n.plainText(); strings.ContainsAny(plain, "\n\r\x1b\u202e") ||
				!strings.HasSuffix(plain, n.Reason) {
				t.Errorf("%s: the journal gets %q", event, plain)
			}
		}
	}
}

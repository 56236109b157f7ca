package screen

import (
	"regexp"
	"strings"
)

// Span is a part of a text: prose, or a command that an operator may paste into a shell.
type Span struct {
	Text    string
	Command bool
}

// program matches the start of a command that a message may advise. A program's name alone is not enough: "nova-evac"
// also begins sentences, and a tenant may call an instance "openstack".
const program = `(?:nova-evac (?:acknowledge|admit|arm|check|disarm|forget|hold|host|maintenance|plan|rehearse` +
	`|report|resume|retry|setup|status|test-alert|test-webhook)\b` +
	`|openstack (?:-|(?:aggregate|compute|console|network|port|resource|server|volume) )` +
	`|(?:crm_[a-z]+|cibadmin|stonith_admin|attrd_updater|journalctl) -` +
	`|(?:crm|pcs) (?:configure|node|property|resource|stonith) ` +
	`|systemctl (?:enable|restart|start|status|stop) ` +
	`|virsh (?:destroy|domblklist|domstate|dumpxml|resume|shutdown|undefine) ` +
	`|rabbitmqctl (?:-|list_queues|purge_queue|set_permissions)|nova-manage volume_attachment |rbd lock |ovs-vsctl show)`

var (
	startsCommand = regexp.MustCompile(`^` + program)
	quotedCommand = regexp.MustCompile(`'` + program + `[^']*'`)
	// landmark matches the start of a command, with the words that introduce it. It also matches the parts of a message
	// that may hold other people's text, so that a search skips them: parentheses, even if the text was abridged before
	// they were closed, and quotes.
	landmark = regexp.MustCompile(`\([^()]*(?:\)|\.\.\. )|(?:^| )'[^']*'|(?:^|: |-> |\b(?:[Rr]un|runs|then) )(` + program + `)`)
	// endOfCommand matches the punctuation or the prose that follows a command.
	endOfCommand = regexp.MustCompile(`[.,;:](?: |$)| (?:\||->|again|shows|to)(?: |\.|$)| \(`)
)

// Spans splits a line into prose and commands. Text in quotes or parentheses is always prose, because that is where
// messages put tenants' names and other programs' errors.
func Spans(line string) []Span {
	var spans []Span
	prose := 0 // where the current prose began
	for at := 0; at < len(line); {
		match := landmark.FindStringSubmatchIndex(line[at:])
		if match == nil {
			break
		}
		if match[2] < 0 {
			at += match[1]
			continue
		}
		begin := at + match[2]
		if begin > prose {
			spans = append(spans, Span{Text: line[prose:begin]})
		}
		at = begin + commandLength(line[begin:])
		spans = append(spans, Span{Text: line[begin:at], Command: true})
		prose = at
	}
	if prose < len(line) {
		spans = append(spans, Span{Text: line[prose:]})
	}
	return spans
}

// commandLength returns the length of the command that text begins with. Commands joined by semicolons count as one.
func commandLength(text string) int {
	for _, end := range endOfCommand.FindAllStringIndex(text, -1) {
		if text[end[0]] != ';' || !startsCommand.MatchString(text[end[1]:]) {
			return end[0]
		}
	}
	return len(text)
}

// word is a part of a line that is not wrapped: a word of prose, or a whole command with its punctuation.
type word struct {
	text    string
	command bool
}

// wordsOf splits a line at its spaces, except those within commands. It also keeps quoted commands together.
func wordsOf(line string) []word {
	const glue = "\x00" // OneLine has removed it from the line
	join := func(command string) string { return strings.ReplaceAll(command, " ", glue) }
	var joined strings.Builder
	for _, s := range Spans(line) {
		if s.Command {
			joined.WriteString(join(s.Text))
		} else {
			joined.WriteString(quotedCommand.ReplaceAllStringFunc(s.Text, join))
		}
	}
	var words []word
	for text := range strings.FieldsSeq(joined.String()) {
		words = append(words, word{strings.ReplaceAll(text, glue, " "), strings.Contains(text, glue)})
	}
	return words
}

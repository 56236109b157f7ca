package screen

import (
	_ "embed"
	"html/template"
	"regexp"
)

// PageStyle has the colours and the type that all HTML pages share, and the rules for the results of PageFuncs.
//
//go:embed page.css
var PageStyle template.CSS

// PageFuncs escape a text for a page, so that no name is broken in two. "advice" also makes each command a code
// element, which one click selects. "words" is for text that has no commands, whatever it may look like.
var PageFuncs = template.FuncMap{
	"advice": markCommands,
	"words":  func(text string) template.HTML { return markWords(OneLine(text)) },
}

func markCommands(line string) template.HTML {
	var out template.HTML
	for _, s := range Spans(OneLine(line)) {
		if s.Command {
			out += "<code>" + markPlaceholders(markWords(s.Text)) + "</code>"
		} else {
			out += markWords(s.Text)
		}
	}
	return out
}

// markPlaceholders makes a var element of each word of a command that the operator has to replace. A page offers no
// button to copy such a command.
func markPlaceholders(command template.HTML) template.HTML {
	return template.HTML(placeholder.ReplaceAllString(string(command), "<var>$0</var>"))
}

var placeholder = regexp.MustCompile(`\b(?:HOST|ID|LOCKER|NAME|POOL|VOLUME)\b`)

// markWords escapes a text, and keeps a browser from breaking its names, IDs and options at their hyphens.
func markWords(text string) template.HTML {
	return template.HTML(hyphenated.ReplaceAllString(template.HTMLEscapeString(text), `<span class="word">$0</span>`))
}

// hyphenated matches a word with a hyphen. An option and its value are two words.
var hyphenated = regexp.MustCompile(`[^ =]*-[^ =]*=?`)

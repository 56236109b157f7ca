package nova

import (
	"regexp"
	"slices"
	"strings"
)

// This file reads the Python tracebacks that Nova shows to administrators. No language changes them. There are two
// forms:
//
//   - An event's has only the frames of the last exception, and not its class (nova/objects/base.py, serialize_args).
//   - A fault's has every exception of the chain, oldest first, each with its class and text. Nova stores it only if the
//     exception's code is 500, so not for one of the families NotFound and Invalid (nova/compute/utils.py,
//     _get_fault_details). The text of another service's exception ends with that service's traceback.

// frame is one call in a traceback.
type frame struct {
	file, function string
	// statement is the first line of the frame's source. It is wrong if Nova was updated without a restart.
	statement string
}

// trace is one exception of a traceback.
type trace struct {
	// frames are outermost first.
	frames []frame
	// class lacks its module. class and text are empty in an event's traceback.
	class, text string
}

var (
	frameLine = regexp.MustCompile(`^  File "([^"]*)",(?: line \d+,)? in (\S+)$`)
	classLine = regexp.MustCompile(`^(?:[\w<>]+\.)*(\w+)(?:: ?(.*))?$`)
	raiseLine = regexp.MustCompile(`^raise (?:\w+\.)*(\w+)`)
)

// parseTraceback returns the exceptions of a traceback, in its order. It skips what it does not understand.
func parseTraceback(traceback string) (all []trace) {
	isInFrames := false
	for line := range strings.SplitSeq(traceback, "\n") {
		if match := frameLine.FindStringSubmatch(line); match != nil {
			if !isInFrames {
				all = append(all, trace{})
			}
			last := &all[len(all)-1]
			last.frames, isInFrames = append(last.frames, frame{file: match[1], function: match[2]}), true
			continue
		}
		if len(all) == 0 && classLine.MatchString(line) { // an exception without frames
			all, isInFrames = []trace{{}}, true
		}
		if len(all) == 0 || line == "" {
			continue
		}
		last := &all[len(all)-1]
		switch {
		case !isInFrames:
			last.text += "\n" + line
		case strings.HasPrefix(line, " "):
			if f := &last.frames[len(last.frames)-1]; f.statement == "" {
				f.statement = strings.TrimSpace(line)
			}
		default:
			isInFrames = false
			if match := classLine.FindStringSubmatch(line); match != nil {
				last.class, last.text = match[1], match[2]
			}
		}
	}
	return all
}

// reported returns the exception that Nova reports as the fault, or the zero trace.
func reported(all []trace) trace {
	for _, t := range slices.Backward(all) { // a later one would be that of another service
		if len(t.from(rebuildFunction)) > 0 {
			return t
		}
	}
	if len(all) == 0 {
		return trace{}
	}
	return all[len(all)-1]
}

// from returns the frames from the last call of one of nova-compute's functions on, or nil if there is none. An
// exception that was caught and raised again has the frames of its handler first.
func (t trace) from(function string) []frame {
	for n, f := range slices.Backward(t.frames) {
		if f.function == function && strings.HasSuffix(f.file, "compute/manager.py") {
			return t.frames[n:]
		}
	}
	return nil
}

// innermost returns the frame that has raised the exception, or the zero frame.
func (t trace) innermost() frame {
	if len(t.frames) == 0 {
		return frame{}
	}
	return t.frames[len(t.frames)-1]
}

// raised returns the name in the statement that has raised the exception, or "". That may be a variable's.
func (t trace) raised() string {
	if match := raiseLine.FindStringSubmatch(t.innermost().statement); match != nil {
		return match[1]
	}
	return ""
}

// callee returns the function that the first frame has called, or "". It skips the frames of Nova's decorators.
func callee(frames []frame) string {
	for _, f := range frames[1:] {
		if f.function != "wrapper" {
			return f.function
		}
	}
	return ""
}

// calls reports whether any of the frames is in one of the functions.
func calls(frames []frame, functions ...string) bool {
	return slices.ContainsFunc(frames, func(f frame) bool { return slices.Contains(functions, f.function) })
}

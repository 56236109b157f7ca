package evacuate

import "github.com/nova-evac/nova-evac/pkg/record"

// Mute keeps an evacuation from putting its plans in words.
func (e *Engine) Mute() { e.messages = func(Plan, Situation) []record.Message { return nil } }

package outages

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"

	"pgregory.net/rapid"
)

type monthStep struct {
	event         monthEvent
	before, after monthModel
	isEarly       bool // it begins while dbbot still works on the events before it
}

// earlyPrefix marks an early event.
const earlyPrefix = "meanwhile, "

func (ms monthStep) String() string {
	name := ms.event.name
	if ms.isEarly {
		name = earlyPrefix + name
	}
	return fmt.Sprintf("%s (then pending: %v, requested: %d)", name, ms.after.pending, ms.after.requestedCount)
}

// Events may overlap if their result does not depend on who is faster.
var (
	additions = []string{
		harmlessEvent, lossyEvent, removalEvent, failingEvent, ignoredEvent, hotfixEvent, secondInstanceEvent,
	}
	quietEvents = slices.Concat(additions, []string{correctEvent, revertEvent, revertIgnoredEvent, expiryEvent})

	// busyEvents begin a command or a run. Only additions may follow them early.
	busyEvents = []string{buttonEvent, commandEvent, approveEvent, rejectEvent, dueBackupEvent}
	// interruptions may follow quiet events early.
	interruptions = slices.Concat(quietEvents,
		[]string{approveEvent, rejectEvent, restartEvent, killEvent, outageEvent})
)

// canBeginEarly compares an event with all steps since dbbot has last settled.
func canBeginEarly(event string, steps []monthStep) bool {
	for _, step := range slices.Backward(steps) {
		followsQuiet := slices.Contains(quietEvents, step.event.name) && slices.Contains(interruptions, event)
		followsBusy := slices.Contains(busyEvents, step.event.name) && slices.Contains(additions, event)
		if !followsQuiet && !followsBusy {
			return false
		}
		if !step.isEarly {
			return true
		}
	}
	return false
}

// generateMonth begins with the events of the script, and draws all others before any is played. The month ends
// before an event of the script that is not possible. The function Repeat of rapid would take seed and length from
// flags of the whole program, and shrinking would play each failed month many times.
func generateMonth(script []string, length int) *rapid.Generator[[]monthStep] {
	return rapid.Custom(func(t *rapid.T) (steps []monthStep) {
		model := initialModel
		for i := range length {
			name := model.drawEvent(t).name
			isEarly := rapid.Bool().Draw(t, "early") && canBeginEarly(name, steps)
			if i < len(script) {
				name, isEarly = strings.CutPrefix(script[i], earlyPrefix)
			}

			event, isPossible := ops.Find(model.listPossibleEvents(), func(e monthEvent) bool { return e.name == name })
			if !isPossible || isEarly && !canBeginEarly(name, steps) {
				break
			}

			before := model
			model.pending = slices.Clone(model.pending)
			if event.apply != nil {
				event.apply(&model, t)
			}
			steps = append(steps, monthStep{event: event, before: before, after: model, isEarly: isEarly})
		}
		return steps
	})
}

func (m monthModel) listPossibleEvents() []monthEvent {
	return ops.Filter(monthEvents, func(e monthEvent) bool { return e.isPossible == nil || e.isPossible(m) })
}

func (m monthModel) drawEvent(t *rapid.T) monthEvent {
	var candidates []monthEvent
	for _, event := range m.listPossibleEvents() {
		candidates = append(candidates, slices.Repeat([]monthEvent{event}, event.weight)...)
	}

	number := 0
	for range 16 { // rapid prefers small numbers, but its bits are even
		number *= 2
		if rapid.Bool().Draw(t, "bit") {
			number++
		}
	}
	return candidates[number%len(candidates)]
}

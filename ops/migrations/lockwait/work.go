package lockwait

import "context"

// Work is something that dbbot itself does in the session of a run, outside the transaction of a file.
type Work struct {
	Activity string // for people
	Locks    []Lock // that block the application; the run waits for them outside the queue

	// Run is repeated after a conflict of locks. The run rolls back a transaction that it leaves open.
	Run func(report func(activity string)) error
}

// RunWork does some work when it is its turn.
type RunWork func(context.Context, Work) error

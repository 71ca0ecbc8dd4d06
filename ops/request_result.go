package ops

// RequestResult is what the run of a request did, besides its state. Code decides from it, and people read the view of
// the outcome. It is stored, so the zero value of a new field must be right for earlier requests.
type RequestResult struct {
	// FinishedSteps counts the steps of a migration's plan that have run. It is unknown after an interrupted run.
	FinishedSteps int `json:"finished_steps,omitempty"`
	// IsRetried means that a scheduled backup has failed, and that another attempt follows.
	IsRetried bool `json:"is_retried,omitempty"`
	// CanUndoRows means that dbbot has kept what it needs to undo a change of rows.
	CanUndoRows bool `json:"can_undo_rows,omitempty"`
}

package release

import "github.com/dbbot/dbbot/ops/rules/task"

// ModelGaps has, for each database, what the models on its branch need and no migration creates.
var ModelGaps = task.Kind[ModelGap]{Name: "model_gaps", Version: 1}

// ModelGap is the result of the last comparison of the branch's models. The zero value means that nothing is missing.
type ModelGap struct {
	Missing    []string `json:",omitempty"` // see ModelCheck
	IsReleased bool     `json:",omitempty"` // each gate has let such code pass
	IsOutdated bool     `json:",omitempty"` // a later comparison was not possible
}

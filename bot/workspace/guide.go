package workspace

import "context"

// GuideStep is one of the numbered instructions that the page shows above the messages. Slack has nothing like it.
type GuideStep struct {
	Title  string       `json:"title"`
	Text   string       `json:"text"`             // in Slack's mrkdwn
	People []string     `json:"people,omitempty"` // the ids of those who act in this step; buttons switch to them
	Action *GuideAction `json:"action,omitempty"`

	// IsDone lets the page mark the step. It is nil for a step that has no end, such as the last one.
	IsDone func(context.Context) (bool, error) `json:"-"`
}

// GuideAction is a button of a step, for something that happens outside Slack.
type GuideAction struct {
	Label string `json:"label"`

	// Run returns a sentence about its outcome. The page shows that sentence, or the error, as plain text.
	// Run is called for each press, also concurrently.
	Run func(context.Context) (outcome string, err error) `json:"-"`
}

// pageGuideAction runs the action of a step. The first step has the number 1.
func (s *Server) pageGuideAction(ctx context.Context, step int) (fields, error) {
	steps := s.cfg.Guide
	if step < 1 || step > len(steps) || steps[step-1].Action == nil {
		return nil, newRefusal("action_not_found")
	}

	outcome, err := steps[step-1].Action.Run(ctx)
	if err != nil {
		return fields{"detail": err.Error()}, newRefusal("action_failed")
	}
	return fields{"outcome": outcome}, nil
}

// pageGuideProgress lists the numbers of the finished steps, and says whether no other step can be finished.
func (s *Server) pageGuideProgress(ctx context.Context) (fields, error) {
	done := []int{}
	isFinished := true
	for i, step := range s.cfg.Guide {
		if step.IsDone == nil {
			continue
		}
		isDone, err := step.IsDone(ctx)
		if err != nil {
			return nil, err
		}
		if isDone {
			done = append(done, i+1)
		}
		isFinished = isFinished && isDone
	}
	return fields{"done": done, "finished": isFinished && len(done) > 0}, nil
}

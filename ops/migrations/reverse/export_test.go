package reverse

import "time"

// SetMaxCheapAttempt makes the number of attempts independent of the machine's speed.
func (r *Recorder) SetMaxCheapAttempt(limit time.Duration) { r.maxCheapAttempt = limit }

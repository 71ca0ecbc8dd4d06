package lint

import "testing"

func TestAllowCommentSilencesNoOtherRule(t *testing.T) {
	all := checkFiles(sampleFacts(), "-- dbbot:allow rows-in-the-way the next number is free\n"+
		"ALTER TABLE big ALTER id ADD GENERATED ALWAYS AS IDENTITY;")
	if found := findingsOfRule("numbers-begin-anew", all); len(found) != 1 || found[0].AllowReason != "" {
		t.Errorf("got %v, want one finding that is not allowed", formatFindings(all))
	}
}

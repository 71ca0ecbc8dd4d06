package ops

import "testing"

func TestOnlyKnownEnvironmentsCannotBeProduction(t *testing.T) {
	for environment, want := range map[string]bool{
		"production": true,
		"prod-eu":    true,
		"Live":       true,
		"main":       true,
		"eu1":        true,
		"prod-test":  true,
		"latest":     true,

		"staging":    false,
		"Staging-EU": false,
		"dev2":       false,
		"eu_test":    false,
		"preview":    false,
	} {
		if got := (Target{Environment: environment}).MayBeProduction(); got != want {
			t.Errorf("%s: got %t, want %t", environment, got, want)
		}
	}
	if (Target{Environment: "prod-eu"}).IsProduction() {
		t.Error("prod-eu counts as production for releases and rights")
	}
}

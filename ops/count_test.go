package ops

import "testing"

func TestFormatCountPluralizesNoun(t *testing.T) {
	for n, want := range map[int]string{0: "0 sessions", 1: "1 session", 2: "2 sessions", -1: "-1 sessions"} {
		if got := FormatCount(n, "session"); got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
}

func TestFormatRoundedUsesThousandsMillionsAndBillions(t *testing.T) {
	for n, want := range map[float64]string{
		0: "0", 0.26: "0.3", 9.96: "10", 12.4: "12", 999.4: "999", 999.7: "1 thousand", 5312: "5.3 thousand", 166_667: "166.7 thousand",
		999_960: "1 million", 1_234_000: "1.2 million", 2.5e9: "2.5 billion",
	} {
		if got := FormatRounded(n); got != want {
			t.Errorf("FormatRounded(%v) = %q, want %q", n, got, want)
		}
	}
}

func TestJoinNamesListsFirstFiveAndCountsTheRest(t *testing.T) {
	some := []string{"n0", "n1", "n2", "n3", "n4", "n\n5"}
	for _, tt := range []struct {
		shown, all int
		want       string
	}{{0, 0, ""}, {1, 1, "n0"}, {2, 9, "n0, n1 and 7 more"}, {5, 5, "n0, n1, n2, n3, n4"}, {6, 6, "n0, n1, n2, n3, n4 and 1 more"}} {
		if got := JoinNames(some[:tt.shown], tt.all); got != tt.want {
			t.Errorf("%d of %d: got %q, want %q", tt.shown, tt.all, got, tt.want)
		}
	}
}

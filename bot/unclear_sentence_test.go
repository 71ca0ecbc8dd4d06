package bot

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

func TestUnclearSentenceEndsWithAProblemThatTheAskerMayRead(t *testing.T) {
	for name, test := range map[string]struct {
		user     string
		severity ops.Severity
		err      error
		pattern  string
	}{
		"engineer":      {"U0ANA", ops.Critical, nil, `^only U0ANA: Not sure\..*Trouble on orders and reporting`},
		"only staging":  {"U0LEE", ops.Critical, nil, `^only U0LEE: Not sure\..*Trouble on reporting`},
		"no problem":    {"U0LEE", ops.NoSeverity, nil, `^only U0LEE: Not sure\.$`},
		"reading fails": {"U0ANA", ops.Critical, ops.ErrUnavailable, `^only U0ANA: Not sure\.$`},
	} {
		w := newBotFixture(t)
		w.answer = func(_ context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
			if !asker.WantsOnlyProblems {
				t.Errorf("%s: the whole status was read", name)
			}

			var view answer.View
			if test.severity == ops.Critical {
				view.AddParagraph(test.severity, answer.PlainText("Trouble on "+joinDatabaseNames(targets)))
			}
			return view, test.err
		}

		if got := w.askQuestion(test.user, "vouchers look funny"); !regexp.MustCompile(test.pattern).MatchString(got) {
			t.Errorf("%s: got %q, want a match of %s", name, got, test.pattern)
		}
	}
}

func TestAmbiguousSentenceReadsTheProblemsOnce(t *testing.T) {
	w := newBotFixture(t)
	readCount := 0
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		readCount++
		return answer.View{Short: answer.NewShort(ops.Critical, "Trouble")}, nil
	}
	i := w.newInteraction(t.Context(), "command", personID("U0ANA"), chat.Location{Team: testTeam}, time.Now())
	defer i.finishAndLog()

	got, err := i.refuseAmbiguousSentence(statusCall, &ops.Error{Message: "Not sure."})

	text := got.view.FormatText()
	if err != nil || got.view.Title != "Trouble" || !strings.Contains(text, "Not sure.") || readCount != 1 {
		t.Errorf("got %q, %v after %d reads; want the problem and the refusal after one", text, err, readCount)
	}
}

package command

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func newOKReport(target ops.Target) Report {
	return Report{ReportHeader: postgres.ReportHeader{Target: target, ServerAddress: "db:5432"}}
}

func newUnreadReport(target ops.Target) Report {
	r := newOKReport(target)
	r.Down = &ops.Error{Message: "It was not read in time.", Cause: postgres.ErrNotQueried}
	return r
}

func newShopTargets(count int) (targets []ops.Target) {
	for i := range count {
		targets = append(targets, ops.Target{Database: fmt.Sprintf("shop%02d", i), Environment: "production"})
	}
	return targets
}

func TestPartialAnswerHasTheReportsThatHaveArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		targets := newShopTargets(3)
		asker := Asker{PartialAnswer: NewPartialAnswer(targets)}
		go ReportQuestion{Path: "locks"}.ReadReports(asker, targets, func(target ops.Target) Report {
			time.Sleep(time.Duration(1+slices.Index(targets, target)) * time.Second)
			return newOKReport(target)
		})

		<-asker.PartialAnswer.HasReport()
		view := asker.PartialAnswer.BuildView()
		if view.Title != "No problem found in 1 of 3 databases so far" || view.Severity != ops.Unknown || len(view.Buttons) > 0 {
			t.Errorf("after the first report: %s, want one of three, unknown, and no buttons", view.FormatText())
		}
		time.Sleep(time.Minute)
	})
}

func TestOverviewNamesUnreadDatabasesAsNeitherDownNorOK(t *testing.T) {
	for _, tt := range []struct {
		count, readCount int
		wantLead         string
	}{
		{60, 20, "No problem found in 20 of 60 databases so far."},
		{60, 0, "No database is read yet."},
		{2, 1, "No problem found in 1 of 2 databases so far."},
	} {
		targets := newShopTargets(tt.count)
		unreadCount := tt.count - tt.readCount
		reports := append(ops.Map(targets[:unreadCount], newUnreadReport), ops.Map(targets[unreadCount:], newOKReport)...)
		view := ReportQuestion{Path: "locks"}.ViewOfSeveral("Locks", reports)
		if got := view.Lead.String(); got != tt.wantLead || view.Severity != ops.Unknown {
			t.Errorf("lead = %q, severity = %s, want %q and unknown", got, view.Severity, tt.wantLead)
		}

		rows := view.Parts[len(view.Parts)-1].Table.Rows
		for _, row := range rows[len(rows)-unreadCount:] {
			if got := row[2].String(); got != "not read yet" {
				t.Errorf("state of %s = %q, want not read yet, in the last rows", row[0], got)
			}
		}
		if text := view.FormatText(); strings.Contains(text, "down") {
			t.Errorf("text = %s, want nothing about a database that is down", text)
		}
	}
}

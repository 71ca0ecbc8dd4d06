package command

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

func TestOutcomeSaysWhatHappensToWaitingRelease(t *testing.T) {
	const prefix = "The release “Gift notes” of web "
	now := time.Now()
	type change = func(build *vercel.Deployment, production *vercel.Production)

	for name, tt := range map[string]struct {
		change   change
		want     string
		severity ops.Severity
		buttons  int
	}{
		"ready": {
			change: func(*vercel.Deployment, *vercel.Production) {},
			want:   prefix + "no longer waits for migrations.",
		},
		"building": {
			change: func(b *vercel.Deployment, _ *vercel.Production) { b.State = "BUILDING" },
			want:   prefix + "no longer waits for migrations.",
		},
		"already released": {
			change: func(b *vercel.Deployment, p *vercel.Production) { p.LiveDeployment = b.ID },
			want:   prefix + "was live already.",
		},
		"failed": {
			change: func(b *vercel.Deployment, _ *vercel.Production) { b.State = vercel.Failed },
			want:   prefix + "cannot go live, because its build failed.", severity: ops.Warning,
		},
		"after a rollback": {
			change: func(_ *vercel.Deployment, p *vercel.Production) { p.DeploysAutomatically = false },
			want:   prefix + "goes live only when someone promotes it.", severity: ops.Warning, buttons: 1,
		},
		"another build was promoted later": {
			change: func(_ *vercel.Deployment, p *vercel.Production) { p.LastChange.At = now.Add(time.Minute) },
			want:   prefix + "no longer waits for migrations.",
		},
		"blocked": {
			change:   func(b *vercel.Deployment, _ *vercel.Production) { b.State = "BLOCKED" },
			want:     prefix + "cannot go live, because its build is blocked by Vercel.",
			severity: ops.Warning,
		},
		"cancelled": {
			change:   func(b *vercel.Deployment, _ *vercel.Production) { b.State = vercel.Cancelled },
			want:     prefix + "cannot go live, because its build was cancelled.",
			severity: ops.Warning,
		},
		"unknown state": {
			change:   func(b *vercel.Deployment, _ *vercel.Production) { b.State = "PAUSED" },
			want:     prefix + "cannot go live, because its build has the state “PAUSED”.",
			severity: ops.Warning,
		},
		"rolled back":     {change: func(b *vercel.Deployment, _ *vercel.Production) { b.WasLive = true }},
		"older than live": {change: func(b *vercel.Deployment, _ *vercel.Production) { b.CreatedAt = now.Add(-2 * time.Hour) }},
		"not built":       {change: func(b *vercel.Deployment, _ *vercel.Production) { b.Commit.SHA = "other" }},
	} {
		build := vercel.Deployment{ID: "new", CreatedAt: now, State: vercel.Ready, Commit: vercel.Commit{SHA: "c0ffee", Subject: "Gift notes"}}
		live := vercel.Deployment{ID: "old", CreatedAt: now.Add(-time.Hour), State: vercel.Ready, WasLive: true}
		production := vercel.Production{LiveDeployment: live.ID, DeploysAutomatically: true}
		tt.change(&build, &production)

		deployments := AppDeployments{App: App{Name: "web"}, Production: production, Builds: []vercel.Deployment{build, live}}
		got, isFound := deployments.MigratedBuildSection("c0ffee")
		if isFound != (tt.want != "") || got.Summary.String() != tt.want || got.Severity != tt.severity || len(got.Buttons) != tt.buttons {
			t.Errorf("%s: got %q, %v, %d buttons, want %q, %v, %d buttons",
				name, got.Summary, got.Severity, len(got.Buttons), tt.want, tt.severity, tt.buttons)
		}
	}
}

package databases

import (
	"context"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/redis"
)

const withoutOwnRedis = "Meanwhile, each process has its own limits and duplicate checks."

func RedisCommand(t Tools) command.Command {
	return command.QuestionCommand(command.Question[struct{}]{
		CommandInfo: command.RedisInfo,
		Parse: func(command.Values) (struct{}, []ops.Target, error) {
			return struct{}{}, t.Targets, nil // people who may read at least one database may read Redis
		},
		Answer: func(ctx context.Context, _ command.Asker, _ struct{}, _ []ops.Target) (answer.View, error) {
			view := command.ReportQuestion{Path: command.RedisInfo.Path}.ViewOfOne("", t.ReportRedis(ctx))
			if t.RedisReader == nil {
				view.Notes = nil // nothing was read
			}
			return view, nil
		},
	})
}

func (t Tools) ReportRedis(ctx context.Context) command.Report {
	r := command.Report{ID: "redis", Title: "Redis"}
	if t.RedisReader == nil {
		r.IsNeutral, r.Short.Title = true, "Redis is not configured"
		r.Fact = "dbbot uses its own memory, which is enough for one instance"
		r.Lines = answer.NonEmptyLines("not configured: " + r.Fact)
		return r
	}
	state := t.readRedis(ctx)
	r.At, r.Took, r.Down, r.IsOptional = state.ReadAt, state.Took, state.Down, t.hasOwnRedis()
	if r.Down != nil {
		down := *r.Down
		down.Hint = strings.TrimSpace(down.Hint + " " + t.describeRedisOutage())
		r.Down = &down
		return r
	}

	var figures []answer.Text
	for _, f := range state.Findings {
		// The summaries about Redis need their topic.
		r.AddFinding(f, command.FindingFacts{}).Headline = command.Sentence("Redis " + answer.TitleInSentence(f.Title) + ": " + f.Summary)
		switch {
		case f.Severity > ops.OK:
		case f.Topic == redis.ServerTopic:
			r.Fact = f.Summary
		case f.Topic == redis.MemoryTopic || f.Topic == redis.KeysTopic || f.Topic == redis.ClientsTopic:
			figures = append(figures, answer.Figure(f.Title, answer.PlainText(f.Summary)))
		}
	}

	r.Tables, r.Short.Title = []answer.Table{slowCommandTable(state.SlowCommands)}, "Redis is healthy"
	r.Short.AddParagraph(ops.NoSeverity, figures...)
	if state.NodeCount > 1 {
		r.Notes = []answer.Text{answer.Textf("A cluster of %d masters. Each topic shows the node with the worst result.", state.NodeCount)}
	}
	return r
}

// RedisChecklistFindings returns nothing if no Redis is configured.
func (t Tools) RedisChecklistFindings(ctx context.Context) []ops.Finding {
	if t.RedisReader == nil {
		return nil
	}
	state := t.readRedis(ctx)
	findings := state.ChecklistFindings()
	if state.Down != nil && t.hasOwnRedis() {
		findings[0].Severity, findings[0].Why = ops.Warning, withoutOwnRedis
	}
	return findings
}

func (t Tools) describeRedisOutage() string {
	if t.hasOwnRedis() {
		return withoutOwnRedis
	}
	return "The application may depend on it."
}

// hasOwnRedis reports whether the Redis is dbbot's own, and not the application's.
func (t Tools) hasOwnRedis() bool { return t.RedisPinger != nil }

// readRedis makes the failures of dbbot's own Redis warnings, because everything works without it. That strangers can
// use it stays critical.
func (t Tools) readRedis(ctx context.Context) redis.Report {
	state := t.RedisReader.ReadReport(ctx)
	limitSeverity := func(f ops.Finding) ops.Finding {
		if t.hasOwnRedis() && f.Topic != redis.PasswordTopic && f.Topic != redis.ExposureTopic {
			f.Severity = min(f.Severity, ops.Warning)
		}
		return f
	}
	state.Findings, state.WithAdvice = ops.Map(state.Findings, limitSeverity), ops.Map(state.WithAdvice, limitSeverity)
	return state
}

// appRedisPinger pings the application's Redis, to which dbbot has no connection but that of the reader.
type appRedisPinger struct{ RedisReader }

func (pinger appRedisPinger) Ping(ctx context.Context) error {
	if down := pinger.ReadReport(ctx).Down; down != nil {
		return down
	}
	return nil
}

func slowCommandTable(slow []redis.SlowCommand) answer.Table {
	table := answer.Table{
		ID: "slow_commands", Title: "Slow commands, without their arguments",
		Columns: []answer.Column{
			{ID: "command", Name: "command"},
			{ID: "times", Name: "times", AlignRight: true},
			{ID: "longest", Name: "longest", AlignRight: true},
			{ID: "last", Name: "last"},
		},
	}
	for _, s := range slow {
		table.Rows = append(table.Rows, []answer.Text{
			{answer.LiteralSpan(s.Command)},
			answer.PlainText(fmt.Sprint(s.Count)),
			answer.DurationText(ops.Duration(s.MaxDuration)),
			{answer.MomentSpan(s.LastAt)},
		})
	}
	return table
}

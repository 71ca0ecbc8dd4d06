package databases

import (
	"context"
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/redis"
)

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
	state := t.RedisReader.ReadReport(ctx)
	r.At, r.Took, r.Down = state.ReadAt, state.Took, state.Down
	if r.Down != nil {
		if t.RedisPinger != nil {
			down := *r.Down
			down.Hint += " Meanwhile, each process has its own limits and duplicate checks."
			r.Down = &down
		}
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

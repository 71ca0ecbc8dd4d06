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
			return t.ReportRedis(ctx).FullView(""), nil
		},
	})
}

func (t Tools) ReportRedis(ctx context.Context) command.Report {
	r := command.Report{
		ID: "redis", Title: "Redis",
		OKSummary: "not configured: dbbot uses its own memory, which is enough for one replica",
	}
	if t.RedisReader == nil {
		return r
	}
	state := t.RedisReader.ReadReport(ctx)
	r.OKSummary, r.At, r.Took, r.Down = "", state.ReadAt, state.Took, state.Down
	if r.Down != nil {
		if t.RedisPinger != nil {
			down := *r.Down
			down.Hint += " Meanwhile, each process has its own limits and duplicate checks."
			r.Down = &down
		}
		return r
	}
	for _, topic := range state.Findings {
		section := command.FindingFacts{}.BuildSection(topic)
		section.NeedsTitle = true
		r.Sections = append(r.Sections, section)
		if topic.Topic == redis.ServerTopic {
			r.OKSummary = topic.Summary
		}
	}
	r.Tables = []answer.Table{slowCommandTable(state.SlowCommands)}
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

package commandtest

import (
	"context"
	"encoding/json"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// FakeJSONQuerier has the JSON results of the queries in sql/, by database.
type FakeJSONQuerier map[string]string

func (f FakeJSONQuerier) QueryJSON(_ context.Context, database, _ string) (postgres.ReportHeader, postgres.Reading[json.RawMessage]) {
	for _, target := range []ops.Target{Orders, Reporting} {
		if target.Database == database && f[database] != "" {
			return HealthyStatus(target).ReportHeader, postgres.Reading[json.RawMessage]{Value: json.RawMessage(f[database])}
		}
	}
	return DownStatus(Archive).ReportHeader, postgres.Reading[json.RawMessage]{Value: json.RawMessage("null")}
}

// FakeServerLog emulates a server whose log can or cannot be read.
type FakeServerLog struct {
	Host  postgres.Provider
	Lines []postgres.ServerLogLine
	Fault *ops.Error
	Down  *ops.Error // the server does not answer
}

func (f FakeServerLog) QueryJSON(_ context.Context, database, _ string) (
	asked postgres.ReportHeader, answer postgres.Reading[json.RawMessage],
) {
	asked.Target, asked.At = ops.Target{Database: database}, Noon
	asked.Server.Value.Provider, asked.Server.Value.User = f.Host, "reader"
	answer.Value, _ = json.Marshal(f.Lines)
	answer.Fault, asked.Down = f.Fault, f.Down
	return asked, answer
}

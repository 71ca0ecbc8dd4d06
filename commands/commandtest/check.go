package commandtest

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

type FakeReadiness map[string]postgres.ReadinessReport

func (f FakeReadiness) Readiness(_ context.Context, database string) postgres.ReadinessReport {
	return f[database]
}

// BadReadiness has problems of all kinds, and one value that could not be read.
func BadReadiness(target ops.Target) postgres.ReadinessReport {
	r := GoodReadiness(target)
	r.Server.Value.Version, r.Encryption = "15.18 (Debian 15.18-0+deb12u1)", postgres.MaybeEncrypted
	r.Archiver.Value.On, r.Settings.Value.Checksums = false, false
	web := postgres.NameList{Count: 2, First: []string{"web", `"Night Job"`}}
	r.Settings.Value.Timeouts = []postgres.TimeoutSetting{
		{Name: "statement_timeout", RolesWithout: web},
		{Name: "idle_in_transaction_session_timeout", RolesWithout: web},
	}
	r.Roles.Value = postgres.LoginRoles{
		Superusers: postgres.NameList{Count: 1, First: []string{"ana"}},
		ReaderRole: postgres.ReaderRole{OwnsObjects: true},
	}
	r.Rows.Value.InactivePolicies = postgres.NameList{Count: 1, First: []string{"public.notes"}}
	r.Tables.Value.WithoutPrimaryKey = postgres.NameList{
		Count: 12, First: []string{"public.a", "public.b", "public.c", "public.d", "public.e"},
	}
	r.Sequences.Value = postgres.SequenceUsage{LimitedCount: 4, Hidden: 4, Schemas: []string{"public"}}
	return r
}

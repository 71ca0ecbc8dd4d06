package commandtest

import (
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// OverloadedStatus is a database in which twelve sessions search a column without an index.
func OverloadedStatus(target ops.Target) postgres.Status {
	search := postgres.LoadStatement{
		ID: 0x4f3a9c0000000001, TimePercent: 94, CallsPerSecond: 26, MeanTime: ops.Duration(455 * time.Millisecond),
		Query: `SELECT "public"."orders"."id", "public"."orders"."total" FROM "public"."orders" WHERE "public"."orders"."customer_id" = $1`,
		MissingIndex: postgres.IndexAdvice{
			SQL: "CREATE INDEX CONCURRENTLY ON public.orders (customer_id);", Table: "orders", Columns: "customer_id", TableRows: 2.1e6,
		},
	}
	update := postgres.LoadStatement{ID: 2, Query: "UPDATE carts SET total = $1 WHERE id = $2", TimePercent: 3}

	status := HealthyStatus(target)
	status.Load = postgres.Load{
		IsMeasured: true, BusySessions: 12, UsualSessions: new(int64(2)), Statements: []postgres.LoadStatement{search, update},
	}
	return status
}

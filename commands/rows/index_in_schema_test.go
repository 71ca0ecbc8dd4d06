package rows

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

func TestIndexGetsItsLineForTheSchemaAndAMigrationThatPassesTwice(t *testing.T) {
	for _, tt := range []struct {
		tool                  planner.Tool
		keys, undo, line, sql string
	}{
		{planner.Prisma, `("postId")`, "", `@@index([postId], map: "notes_postId_idx")`, `"notes_postId_idx" ON public.notes USING btree ("postId");`},
		{planner.Prisma, `(a, b DESC)`, "DROP INDEX CONCURRENTLY public.notes_a_b_idx1", `@@index([a, b(sort: Desc)], map: "notes_a_b_idx1")`, "notes_a_b_idx1 ON"},
		{planner.Prisma, `USING gin (a extensions.gin_trgm_ops)`, "", `@@index([a(ops: raw("gin_trgm_ops"))], type: Gin, map: "notes_a_idx")`, "notes_a_idx ON"},
		{planner.Prisma, `((lower(a)))`, "", "", "notes_lower_idx ON"},
		{planner.Drizzle, `(user_id, at DESC)`, "", `index("notes_user_id_at_idx").on(t.userId, t.at.desc().nullsFirst())`, "notes_user_id_at_idx ON"},
		{planner.Drizzle, `USING gin (a gin_trgm_ops)`, "", `index("notes_a_idx").using("gin", t.a.op("gin_trgm_ops"))`, "notes_a_idx ON"},
		{planner.Drizzle, `((a ->> 'b'))`, "", "index(\"notes_expr_idx\").on(sql`(a ->> 'b')`)", "notes_expr_idx ON"},
		{planner.Drizzle, `(a) WHERE b`, "", "", "notes_a_idx ON"},
		{planner.GolangMigrate, `(a)`, "", "", "notes_a_idx ON"},
	} {
		tools := Tools{Databases: map[string]command.Database{"shop": {Migrations: planner.Folder{Tool: tt.tool}}}}
		parts := tools.describeIndexInSchema(t.Context(), "shop", "CREATE INDEX CONCURRENTLY ON public.notes "+tt.keys, tt.undo)
		codes := ops.Map(ops.Filter(parts, func(p answer.Part) bool { return p.Code != nil }), func(p answer.Part) string { return p.Code.Text })

		line, sql := strings.Join(codes[:len(codes)-1], ""), codes[len(codes)-1]
		if line != tt.line || !strings.HasPrefix(sql, "CREATE INDEX IF NOT EXISTS "+tt.sql) {
			t.Errorf("%s %s: got %q and %q, want %q and the index %q", tt.tool, tt.keys, line, sql, tt.line, tt.sql)
		}
	}

	if parts := (Tools{}).describeIndexInSchema(t.Context(), "shop", "CREATE INDEX CONCURRENTLY ON notes (a)", ""); parts != nil {
		t.Errorf("without migrations: got %+v, want nothing", parts)
	}
}

package explain

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Each problem is created on a real server, where the plan shows it. Without the problem, there is no remark.
func TestExplainRemarksNameProblemsOfRealPlans(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		app, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
		pgtest.ExecSQL(t, app, "CREATE TABLE customers (id int PRIMARY KEY, email text, region int, since date)",
			"INSERT INTO customers SELECT n, 'c' || n, n % 500, date '2026-01-01' + n % 300 FROM generate_series(1, 40000) n",
			"CREATE TABLE bills (id int PRIMARY KEY, customer int, note text)",
			"INSERT INTO bills SELECT n, n % 40000, repeat('x', 150) FROM generate_series(1, 60000) n",
			"CREATE TABLE fresh (id int)", "ANALYZE customers", "ANALYZE bills")
		for sql, want := range map[string]struct {
			Problem string
			Fix     ops.Text
		}{
			"SELECT * FROM customers WHERE region = 7 AND since > date '2026-03-01'":                         {"It reads all 40 thousand rows of customers to keep about ", ops.SQL("CREATE INDEX CONCURRENTLY ON public.customers (region, since);")},
			"SELECT * FROM customers WHERE lower(email) = 'c7'":                                              {"It reads all 40 thousand rows of customers to keep about 200.", ops.SQL("CREATE INDEX CONCURRENTLY ON public.customers ((lower(email)));")},
			"SELECT * FROM customers WHERE email LIKE '%c7%'":                                                {"It reads all 40 thousand rows of customers", ops.SQL(createTrigramsSQL, "CREATE INDEX CONCURRENTLY ON public.customers USING gin (email gin_trgm_ops);")},
			"SELECT * FROM bills b JOIN customers c ON c.id = b.customer WHERE c.id = 7":                     {"It reads all 60 thousand rows of bills to keep about ", ops.SQL("CREATE INDEX CONCURRENTLY ON public.bills (customer);")},
			"SELECT * FROM bills ORDER BY note":                                                              {"Sorting 60 thousand rows needs about ", ops.Words("Raise work_mem in the session that runs it, if few run it at a time.")},
			"SELECT * FROM fresh":                                                                            {"fresh was never analysed, so the row counts are guesses.", ops.SQL("ANALYZE public.fresh;")},
			"SELECT * FROM bills a, bills b WHERE a.id < b.id AND a.note < b.note AND a.id = 1 AND b.id = 2": {},
			"SELECT * FROM customers WHERE id = 7":                                                           {},
			"SELECT * FROM customers ORDER BY since LIMIT 5":                                                 {"It reads all 40 thousand rows of customers, and sorts them", ops.SQL("CREATE INDEX CONCURRENTLY ON public.customers (since);")},
			"SELECT region, count(*) FROM customers GROUP BY 1":                                              {},
		} {
			e := runAndExplain(t, app, r, sql)
			if e.Fault != nil {
				t.Errorf("%s: fault = %+v, want none", sql, e.Fault)
				continue
			}
			got := e.Remarks()
			if want.Problem == "" && len(got) > 0 ||
				want.Problem != "" &&
					!slices.ContainsFunc(got,
						func(r PlanRemark) bool {
							return strings.HasPrefix(r.Problem, want.Problem) && r.Fix.Verbatim() == want.Fix.Verbatim()
						}) {
				t.Errorf("%s: %+v, want %+v", sql, got, want)
			}
		}
	})
}

// These plans cannot be created on a small server.
func TestExplainRemarksNameProblemsOfLargeSyntheticPlans(t *testing.T) {
	big := PlanTable{Schema: "public", Name: "items", SQL: "public.items", Rows: 2e6}
	small := PlanTable{Schema: "public", Name: "kinds", SQL: "public.kinds", Rows: 5000}
	planContext := PlanContext{WorkMem: 4 << 20, HashMemMultiplier: 2, Tables: []PlanTable{big, small}}
	scan := func(table string, rows float64) *PlanNode {
		return &PlanNode{NodeType: "Seq Scan", Schema: "public", Table: table, Alias: table, Rows: rows, Width: 100}
	}
	found := StatementMatch{Calls: 10, TotalTime: 1000, Rows: 10 * 2e6}
	gathered := func(each float64) *PlanNode { // by two workers and the process that collects their rows
		s := scan("items", each)
		s.Parallel, s.Filter = true, "(items.kind = $1)"
		return &PlanNode{NodeType: "Gather", Workers: 2, Rows: each * 2.4, Children: []*PlanNode{s}}
	}
	for name, tt := range map[string]struct {
		plan  *PlanNode
		found StatementMatch
		want  string
	}{
		"repeated full scan":     {&PlanNode{NodeType: "Nested Loop", Rows: 2e6, Children: []*PlanNode{scan("items", 2e6), scan("kinds", 5000)}}, found, "It reads all of kinds again for each of 2 million rows."},
		"many rows, one by one":  {&PlanNode{NodeType: "Nested Loop", Rows: 2e6, Children: []*PlanNode{scan("items", 2e6), {NodeType: "Index Scan", Rows: 1}}}, found, "A nested loop processes 2 million rows one by one."},
		"a large hash":           {&PlanNode{NodeType: "Hash", Rows: 2e6, Width: 100, Children: []*PlanNode{scan("items", 2e6)}}, found, "Hashing 2 million rows needs about 191 MB, but the limit is 8 MB. The rest uses temporary files."},
		"too many rows expected": {scan("items", 2e6), StatementMatch{Calls: 10, TotalTime: 1000, Rows: 30}, "PostgreSQL expects about 2 million rows, but the calls returned 3."},
		"too few":                {&PlanNode{NodeType: "ModifyTable", Children: []*PlanNode{scan("kinds", 5)}}, found, "PostgreSQL expects about 5 rows, but the calls returned 2 million."},
		"compiled":               {scan("items", 2e6), StatementMatch{Calls: 10, TotalTime: 1000, JITTime: 300, Rows: 10 * 2e6}, "30% of its time was spent on compiling it (JIT)."},
		"nothing":                {scan("items", 2e6), found, ""},
		"limit on a scan":        {&PlanNode{NodeType: "Limit", Rows: 2e5, Children: []*PlanNode{scan("items", 2e6)}}, StatementMatch{Calls: 10, TotalTime: 1000, Rows: 500}, ""},
		"limit on a parallel sort": {
			&PlanNode{NodeType: "Limit", Rows: 2e5, Children: []*PlanNode{{NodeType: "Gather Merge", Workers: 2, Rows: 2e6, Children: []*PlanNode{{NodeType: "Sort", Rows: 8e5, Width: 100, Children: []*PlanNode{scan("items", 8e5)}}}}}},
			StatementMatch{Calls: 10, TotalTime: 1000, Rows: 500},
			"",
		},
		"parallel sort": {
			&PlanNode{NodeType: "Gather Merge", Workers: 2, Rows: 2e6, Children: []*PlanNode{{NodeType: "Sort", Rows: 8e5, Width: 100, Children: []*PlanNode{scan("items", 8e5)}}}},
			found, "Sorting 800 thousand rows needs about 76 MB, but the limit is 4 MB. The rest uses temporary files.",
		},
		"parallel scan keeps a tenth":     {gathered(83_000), StatementMatch{Calls: 10, TotalTime: 1000, Rows: 10 * 2e5}, ""},
		"parallel scan keeps a hundredth": {gathered(8_300), StatementMatch{Calls: 10, TotalTime: 1000, Rows: 10 * 2e4}, "It reads all 2 million rows of items to keep about 19.9 thousand."},
	} {
		got := Report{Plan: tt.plan, PlanContext: planContext, Matches: []StatementMatch{tt.found}}.Remarks()
		if (tt.want == "") != (len(got) == 0) || tt.want != "" && (len(got) != 1 || got[0].Problem != tt.want) {
			t.Errorf("%s: remarks = %+v, want %q", name, got, tt.want)
		}
	}
}

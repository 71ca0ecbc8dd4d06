package models

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/dbbot/dbbot/ops"
)

const source = "datasource db {\n provider = \"postgresql\"\n}\n"

// describeFiles takes pairs of path and text, and returns the columns or the error.
func describeFiles(dir string, pairs ...string) string {
	files := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		files[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
	}

	columns, err := Read(files, dir)
	if err != nil {
		return ops.ErrorMessage(err, "")
	}
	return strings.Join(ops.Map(columns, func(c Column) string { return strings.TrimPrefix(c.Schema+"."+c.Table+"."+c.Name, ".") }), " ")
}

// In these schemas, a semicolon stands for a line break.
var schemas = map[string]struct{ text, want string }{
	"scalars":          {`model A {; id Int @id; tags String[]; model String?;}`, "A.id A.tags A.model"},
	"mapped":           {`model A {; b Int @map("c"); d Int @map(name: "e\"f"); @@map("a"); @@schema("s");}`, `s.a.c s.a.e"f`},
	"other maps":       {`model A {; b Int @unique(map: "x") @default("@map"); @@index([b], map: "y", name: "z");}`, "A.b"},
	"ignored":          {`model A {; b Int @ignore; c Int;}; model B {; d Int; @@ignore;}`, "A.c"},
	"enums":            {`model A {; b R @default(X); c R[];}; enum R {; X @map("x"); @@map("r");}`, "A.b A.c r.x"},
	"enum in a schema": {`model A {; b R;}; enum R {; X // Z; Y @map(""); @@schema("s");}`, "A.b s.R.X s.R."},
	"unused enums":     {`model A {; b R @ignore;}; enum R {; X;}; enum S {; Y;}`, ""},
	"view":             {`view V {; b Int; @@map("v");}`, "v.b"},
	"unsupported":      {`model A {; b Unsupported("vector(3)")?;}`, "A.b"},
	"comments":         {`/* model X {; */; model A { // }; /// c Int; b Int // @ignore; /* d Int */;}`, "A.b"},
	"strings":          {`model A {; b String @default("http://}{(\\") @map("c");}`, "A.c"},
	"several lines":    {`model A {; größe Int; @@index([; größe,; ]);}`, "A.größe"},
	"one to many":      {`model A {; b B[];}; model B {; a A @relation(fields: [x], references: [y]); x Int;}`, "B.x"},
	"many to many":     {`model a {; b B[]; @@schema("s");}; model B {; a a[]; @@map("b"); @@schema("t");}`, "t._BToa.A t._BToa.B"},
	"named, to itself": {`model A {; b A[] @relation("F"); c A[] @relation(name: "F");}`, "_F.A _F.B"},
	"two relations":    {`model A {; b B[] @relation("X"); c B @relation("Y");}; model B {; a A @relation("X"); d A[] @relation("Y");}`, ""},
	"ignored list":     {`model A {; b B[] @ignore;}; model B {; a A[]; @@ignore;}`, ""},
	"unknown type":     {`model A {; b B;}`, "dbbot does not know the type of A.b."},
	"no end":           {`model A {; b Int; model B {;}`, "dbbot does not understand line 6 of db/schema.prisma."},
	"merge conflict":   {`<<<<<<< HEAD;`, "dbbot does not understand line 4 of db/schema.prisma."},
}

func TestModelsNeedTheirColumnsInEachEncoding(t *testing.T) {
	for name, tt := range schemas {
		text := source + strings.ReplaceAll(tt.text, ";", "\n")
		windows := "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n")
		var wide []byte
		for _, r := range windows {
			wide = append(wide, byte(r), byte(r>>8))
		}

		for _, content := range []string{text, windows, string(wide)} {
			if got := describeFiles("db/migrations", "db/schema.prisma", content); got != tt.want {
				t.Errorf("%s: got %q, want %q", name, got, tt.want)
			}
		}
	}
}

func TestOnlyTheSchemaOfTheMigrationsIsRead(t *testing.T) {
	const a, b = "model A {\n x Int\n}\n", "model B {\n x Int\n}\n"
	for name, tt := range map[string]struct {
		files []string
		want  string
	}{
		"several files":    {[]string{"db/schema.prisma", source, "db/a.prisma", a, "db/more/b.prisma", b}, "A.x B.x"},
		"folder":           {[]string{"db/schema/main.prisma", source + b, "db/schema/a.prisma", a}, "A.x B.x"},
		"second database":  {[]string{"db/schema.prisma", source + a, "db/logs/schema.prisma", source, "db/logs/b.prisma", b}, "A.x"},
		"second file":      {[]string{"db/schema.prisma", source + a, "db/old.prisma", source + b}, "A.x"},
		"draft":            {[]string{"db/schema.prisma", source + a, "db/b.prisma", b, "prisma.config.ts", `{schema: "db/schema.prisma"}`}, "A.x"},
		"joined path":      {[]string{"s/m/a.prisma", source + a, "prisma.config.ts", "// schema: 'x'\nschema: path.join(__dirname, 's', 'm'),"}, "A.x"},
		"package":          {[]string{"s/a.prisma", source + a, "package.json", `{"$schema": "x", "prisma": {"schema": "./s/a.prisma"}}`}, "A.x"},
		"other's setting":  {[]string{"db/schema.prisma", source + a, "s/b.prisma", source + b, "prisma.config.ts", `schema: "s"`}, "A.x"},
		"outside":          {[]string{"prisma.config.ts", `schema: "../.."`}, ErrNoSchema.Message},
		"another provider": {[]string{"db/schema.prisma", strings.ReplaceAll(source, "postgresql", "mysql") + a}, ErrNoSchema.Message},
		"ambiguous":        {[]string{"db/a.prisma", source, "db/b.prisma", source}, "Several schemas may belong to the migrations."},
		"too large":        {[]string{"db/schema.prisma", source + strings.Repeat(" ", maxSchemaBytes)}, "The schema has more than 2 megabytes."},

		"enum in another file": {
			[]string{"db/schema.prisma", source + "model A {\n x R\n}\n", "db/enums.prisma", "enum R {\n Y\n}\n"},
			"A.x R.Y",
		},
	} {
		if got := describeFiles("./db/migrations/", tt.files...); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func FuzzAnySchemaGivesNamedColumnsOrAnError(f *testing.F) {
	for _, tt := range schemas {
		f.Add([]byte(strings.ReplaceAll(tt.text, ";", "\n")))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		blocks, _ := parseBlocks("schema.prisma", content)
		columns, _ := listColumns(blocks)
		for _, c := range columns {
			if c.Table == "" || c.Name == "" && !c.IsEnumValue {
				t.Errorf("got %+v, want names", c)
			}
		}
	})
}

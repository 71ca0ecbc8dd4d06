package definition

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/catalog"
)

func wrapInFunction(body string) string { return "FUNCTION f()\nAS $function$" + body + "$function$" }

func TestMaskHidesWhatMayBeKey(t *testing.T) {
	mask := NewMask([]string{"UPDATE settings SET api_key = 'hunter2 of the file'"})
	for name, sql := range map[string]string{
		"key of hmac":            wrapInFunction("SELECT hmac(payload, 'hunter2', 'sha256')"),
		"short key in variable":  wrapInFunction("DECLARE k text := 'hunter2'; BEGIN RETURN pgp_sym_encrypt(v,k); END"),
		"passphrase":             wrapInFunction("SELECT given = 'correct horse hunter staple'"),
		"short random string":    wrapInFunction("SELECT given = 'hunter2Xy'"),
		"secret name":            wrapInFunction("SELECT token =\n'hunter'"),
		"comment":                wrapInFunction("SELECT 1 -- was hunter2\n/* or\nhunter3 */"),
		"string of many lines":   wrapInFunction("SELECT check_key('MIIEvQIBADANBg\nhunter\nabc')"),
		"dollar quotes":          wrapInFunction("SELECT given = $k$hunter2hunter2$k$"),
		"escape string":          wrapInFunction(`SELECT given = E'it\'s hunter2'`),
		"dynamic SQL":            wrapInFunction("BEGIN EXECUTE 'SELECT f(''hunter2'')'; END"),
		"key in a document":      wrapInFunction("SELECT grants -> 'hunter2hunter2'"),
		"argument of RAISE":      wrapInFunction("BEGIN RAISE EXCEPTION 'Use %', 'hunter2hunter2'; END"),
		"hidden in the file too": wrapInFunction("SELECT given = 'hunter2 of the file'"),
		"setting of a function":  "FUNCTION f()\n SET \"app.x\" TO 'hunter2hunter2'\nAS $function$SELECT 1$function$",
		"policy":                 "USING (current_setting('request.headers') ->> 'x-door') = 'hunter2hunter2'::text",
		"webhook":                `AFTER INSERT EXECUTE FUNCTION http_request('https://example.com/hunter2', 'POST')`,
	} {
		t.Run(name, func(t *testing.T) {
			if got := mask.Apply(sql); strings.Contains(got, "hunter") {
				t.Errorf("got %s, want the secret hidden", got)
			}
		})
	}
}

func TestMaskKeepsWhatReadersNeed(t *testing.T) {
	database := &catalog.Database{Roles: []catalog.Role{{Name: "supabase_auth_admin"}}}
	mask := NewMask([]string{"SELECT 'a long text that the file has'"}).allowNames(database)

	for _, sql := range []string{
		"status IN ('open', 'cancelled', 'PUBLISHED')",
		"created_at > now() - '30 minutes'::interval",
		"current_setting('request.jwt.claims', true)::jsonb -> 'organizationRoles' #>> '{app_metadata,role}'",
		"RAISE EXCEPTION 'Only an owner may delete this app'",
		"hmac(body, 'a long text that the file has', '')",
		"RAISE NOTICE 'Moved % comments to the new submission'",
		"md5(split_part(email, '@', 1) || ', ')",
		"current_user = 'supabase_auth_admin'",
	} {
		if got := mask.Apply(sql); got != sql {
			t.Errorf("got %s, want %s", got, sql)
		}
	}
}

func TestMaskedStatementStaysValidSQL(t *testing.T) {
	t.Parallel()
	const head = "CREATE FUNCTION f() RETURNS text\n  AS $function$ SELECT "
	for sql, want := range map[string]string{
		head + "md5('k3y') $function$":                  head + "md5('***') $function$",
		"CREATE TYPE s AS ENUM ('waiting_for_payment')": "CREATE TYPE s AS ENUM ('waiting_for_payment')",
		"SET DEFAULT nextval('public.orders_id_seq')":   "SET DEFAULT nextval('public.orders_id_seq')",
		"SET DEFAULT 'Zq81kk7Hs0aXv19b'":                "SET DEFAULT '***'",
	} {
		if got := NewMask(nil).ApplyToStatement(sql); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

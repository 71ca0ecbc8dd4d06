package effects

import "testing"

var triggerBodies = map[string]bool{
	"BEGIN NEW.id := 1; RETURN NEW; END":                            true,
	`BEGIN IF true THEN new . "id" = 1; END IF; RETURN NEW; END`:    true,
	"BEGIN SELECT 1, 2 INTO STRICT a.b, NEW.id; RETURN NEW; END":    true,
	"BEGIN NEW := populate(NEW); RETURN NEW; END":                   true,
	"BEGIN OLD.id := 1; RETURN OLD; END":                            true,
	"DECLARE r record; BEGIN r := NEW; r.id := 1; RETURN r; END":    true,
	"BEGIN FOR NEW IN TABLE t LOOP NULL; END LOOP; RETURN NEW; END": true,

	"BEGIN NEW.total := NEW.id; RETURN NEW; END":                            false,
	"BEGIN IF NEW.id = 1 THEN RETURN NULL; END IF; RETURN NEW; END":         false,
	"BEGIN INSERT INTO log VALUES (NEW.id); RETURN coalesce(NEW, OLD); END": false,
	"BEGIN /* NEW.id := 1; */ RAISE 'NEW.id := 1'; RETURN NEW; END":         false,
	`BEGIN NEW."ID" := 1; RETURN NEW; END`:                                  false,
}

func TestTriggerThatMaySetColumnIsFound(t *testing.T) {
	for body, want := range triggerBodies {
		if got := MaySetColumnOfNewRow(body, "id"); got != want {
			t.Errorf("%s: got %t, want %t", body, got, want)
		}
	}
}

func FuzzAssignmentIsFoundBeforeAnyCode(f *testing.F) {
	for body := range triggerBodies {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		MaySetColumnOfNewRow(body, "id") // it must not panic
		if !MaySetColumnOfNewRow("BEGIN NEW.id := 1; "+body, "id") {
			t.Errorf("%q hides an earlier assignment", body)
		}
	})
}

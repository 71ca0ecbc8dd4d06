package tablerows

import (
	"fmt"
	"testing"
)

var scannedBodies = map[string]string{
	`BEGIN new.updated_at := now(); RETURN new; END`:                          "{[] [{ now}] false}",
	`INSERT INTO public."Audit ""Log""" (a) SELECT 1`:                         `{[{{public Audit "Log"} 4}] [] false}`,
	`insert into Sums select 1 on conflict on constraint c do update set n=1`: "{[{{ sums} 20}] [] false}",
	`IF x THEN UPDATE ONLY a SET n = 1; ELSE DELETE FROM s.b; END IF`:         "{[{{ a} 16} {{s b} 8}] [] false}",
	`MERGE INTO a USING b ON true WHEN MATCHED THEN UPDATE SET n = 1`:         "{[{{ a} 28}] [] false}",
	`TRUNCATE TABLE a, b`: "{[{{ a} 8} {{ b} 8}] [] false}",
	`SELECT 'DELETE FROM a', r.execute FOR NO KEY UPDATE OF r -- UPDATE b`: "{[] [] false}",
	`PERFORM net.http_post(url)`: "{[] [{net http_post}] false}",
	`EXECUTE sql`:                "{[] [] true}",
	`'not closed`:                "{[] [] true}",
}

func TestScanBodyFindsWritesAndCalls(t *testing.T) {
	for body, want := range scannedBodies {
		if got := fmt.Sprint(scanBody(body)); got != want {
			t.Errorf("%s: got %s, want %s", body, got, want)
		}
	}
}

func FuzzScanBodyFindsWriteBeforeAnyText(f *testing.F) {
	for body := range scannedBodies {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, rest string) {
		effects := scanBody("DELETE FROM a; " + rest)
		if !effects.isDynamic && (len(effects.writes) == 0 || effects.writes[0].table.name != "a") {
			t.Errorf("%q: got %v, want a write to a", rest, effects)
		}
	})
}

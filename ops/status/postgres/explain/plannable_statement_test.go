package explain

import "testing"

func TestReplacingConstantsKeepsLengthsOfTypes(t *testing.T) {
	t.Parallel()
	p, fault := parsePlannable("SELECT total::numeric(10, 2) FROM orders WHERE note::varchar(20) = 'gift'")
	if fault != nil {
		t.Fatal(fault)
	}

	const want = "SELECT total::numeric(10, 2) FROM orders WHERE note::varchar(20) = $1"
	if general, fault := p.replaceConstants(); fault != nil || general.sql != want {
		t.Errorf("got %q and %v, want %q", general.sql, fault, want)
	}
}

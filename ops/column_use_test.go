package ops

import "testing"

func TestChangeConflictsOnlyWithBatchesOnItsColumns(t *testing.T) {
	batches := ColumnUse{
		Changed: ColumnSet{"orders": {"total"}},
		Batched: ColumnSet{"orders": {"id", "total", "rate"}},
	}
	for name, test := range map[string]struct {
		change ColumnUse
		want   bool
	}{
		"the written column":   {ColumnUse{Changed: ColumnSet{"orders": {"total"}}}, true},
		"a read column":        {ColumnUse{Changed: ColumnSet{"orders": {"rate"}}}, true},
		"whole rows":           {ColumnUse{Changed: ColumnSet{"orders": {AnyName}}}, true},
		"unknown code":         {ColumnUse{Changed: ColumnSet{AnyName: {AnyName}}}, true},
		"batches that read it": {ColumnUse{Batched: ColumnSet{"orders": {"total"}}}, true},
		"another column":       {ColumnUse{Changed: ColumnSet{"orders": {"note"}}}, false},
		"another table":        {ColumnUse{Changed: ColumnSet{"carts": {"total"}}}, false},
		"a restore":            {ColumnUse{}, false},
	} {
		if got := test.change.ConflictsWith(batches); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}

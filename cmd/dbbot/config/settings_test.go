package config

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"

	"go.yaml.in/yaml/v4"
)

// TestExampleConfigShowsEverySetting checks that `dbbot example` explains every setting.
func TestExampleConfigShowsEverySetting(t *testing.T) {
	t.Parallel()
	all := listSettingPaths("", reflect.TypeFor[Config]())
	if len(all) < 100 {
		t.Fatalf("found %d settings, want at least 100", len(all))
	}
	for _, path := range all {
		name := path[strings.LastIndexByte(path, '.')+1:]
		if !regexp.MustCompile(`\b` + regexp.QuoteMeta(name) + `:`).MatchString(Example) {
			t.Errorf("`dbbot example` lacks %s, want every setting", path)
		}
	}
}

// listSettingPaths returns the paths of all fields of a type, including inner ones.
func listSettingPaths(path string, of reflect.Type) (all []string) {
	switch {
	case of == reflect.TypeFor[yaml.Node]():
		of = reflect.TypeFor[postgres.Thresholds]()
	case of.Kind() == reflect.Pointer, of.Kind() == reflect.Slice, of.Kind() == reflect.Map:
		return listSettingPaths(path, of.Elem())
	}
	if of.Kind() != reflect.Struct {
		return nil
	}
	for i := range of.NumField() {
		name, inner := fieldName(of.Field(i)), path
		if name == "-" {
			continue
		}
		if of.Field(i).Type != reflect.TypeFor[map[ops.Risk]policy.Rule]() { // each risk is a setting
			inner = strings.TrimPrefix(path+"."+name, ".")
			all = append(all, inner)
		}
		all = append(all, listSettingPaths(inner, of.Field(i).Type)...)
	}
	return all
}

package config

import "testing"

func TestDefaultDatabaseIsThatOfTheChannelOrTheOnlyProductionDatabase(t *testing.T) {
	shop := Database{Name: "shop", Environment: "production"}
	staging := Database{Name: "stage", Environment: "staging"}
	reports := Database{Name: "reports", Environment: "production"}
	in := func(channel string, d Database) Database {
		d.Channel = channel
		return d
	}

	for _, tt := range []struct {
		name, channel, want string
		databases           []Database
	}{
		{"default channel", "C0OPS", "shop", []Database{staging, shop}},
		{"direct message", "D0ANA", "shop", []Database{in("C0STAGE", staging), in("C0SHOP", shop)}},
		{"channel of staging", "C0STAGE", "stage", []Database{in("C0STAGE", staging), shop}},
		{"only staging uses the default channel", "C0OPS", "shop", []Database{staging, in("C0SHOP", shop)}},
		{"staging names the default channel", "C0OPS", "shop", []Database{in("C0OPS", staging), shop}},
		{"shared channel", "C0SHOP", "shop", []Database{in("C0SHOP", staging), in("C0SHOP", shop), reports}},
		{"two in production", "C0OPS", "", []Database{shop, reports}},
		{"channel of two others", "C0QA", "", []Database{shop, in("C0QA", staging), in("C0QA", Database{
			Name: "qa", Environment: "staging",
		})}},
	} {
		c := Config{Slack: Slack{Channel: "C0OPS"}, Databases: tt.databases}
		if got := c.DefaultDatabase(tt.channel); got != tt.want {
			t.Errorf("%s: database = %q, want %q", tt.name, got, tt.want)
		}
	}
}

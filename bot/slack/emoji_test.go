package slack

import "testing"

func TestRestoreEmojiConvertsOnlyKnownShortcodes(t *testing.T) {
	t.Parallel()
	for sent, want := range map[string]string{
		"run UPDATE carts SET note = ':tada: thanks :+1::skin-tone-3:' WHERE id = 4 orders": "run UPDATE carts SET note = '🎉 thanks 👍🏼' WHERE id = 4 orders",
		"run UPDATE p SET flag = ':flag-de:', mood = ':heart::fire:' WHERE id = 1":          "run UPDATE p SET flag = '🇩🇪', mood = '❤️🔥' WHERE id = 1",
		"run UPDATE a SET t = '10:30:45', r = '1:100:2', b = x::text WHERE id = 1":          "run UPDATE a SET t = '10:30:45', r = '1:100:2', b = x::text WHERE id = 1",
		"run UPDATE a SET t = ':our-own-logo:' WHERE id = 1":                                "run UPDATE a SET t = ':our-own-logo:' WHERE id = 1",
		"explain SELECT a[1:100] FROM b WHERE c = ':100:'":                                  "explain SELECT a[1:100] FROM b WHERE c = '💯'",
		"": "",
	} {
		if got := restoreEmoji(sent); got != want {
			t.Errorf("%q: got %q, want %q", sent, got, want)
		}
	}
}

package lint

import "testing"

func TestPlaceholderIsNotCalledSecret(t *testing.T) {
	const secret = "The file contains a secret, such as a key, a token or a password."
	const placeholder = "The file seems to contain a placeholder for a secret."
	send := func(headers string) string {
		return "SELECT cron.schedule('mail', '* * * * *', $$SELECT net.http_post('https://example.com', headers := '{" + headers + "}')$$)"
	}

	expectWarnings(t, "", map[string]string{
		"SELECT save('pk_live_51Mv4TcJe8Wq2RyGn7KbZ3uL')": "",

		send(`"Authorization": "Bearer REPLACE_WITH_SERVICE_ROLE_KEY"`):              placeholder,
		"SELECT save('postgresql://postgres:[YOUR-PASSWORD]@db.example.com/shop')":   placeholder,
		"SELECT save(token => 'paste your key here', secret => '{{ cron_secret }}')": placeholder,

		send(`"Authorization":"Bearer YOUR_SERVICE_ROLE_KEY","token":"x7Kq92mZp4Lw"`):  secret,
		"SELECT save(token => 'YOUR_TOKEN', secret => 'correct horse battery')":        secret,
		"INSERT INTO users (password, note) VALUES ($$swordfish$$, 'change your key')": secret,
		"UPDATE settings SET pk_live_secret = 'x7Kq92mZp4Lw' WHERE id = 1":             secret,
		"SELECT save(your_token => 'swordfish')":                                       secret,
		"SELECT save('sk_live_51Mv4TcJe8Wq2RyGn7KbZ3uL') -- replace with your key":     secret,
	})
}

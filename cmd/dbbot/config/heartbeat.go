package config

import (
	"net/url"
	"strings"
)

// heartbeatSetting is an address whose secret is its path. Other addresses have a password.
const heartbeatSetting = "heartbeat_url"

func (c *checker) checkHeartbeatURL() {
	if address := c.config.HeartbeatURL; address != "" {
		c.checkAddress(heartbeatSetting, address.Reveal(), "https", "http")
	}
}

// listHeartbeatSecrets returns the text to hide. A part of the path could be an ordinary word, such as "heartbeat".
func (c Config) listHeartbeatSecrets() []string {
	address, err := url.Parse(c.HeartbeatURL.Reveal())
	if err != nil || address.Host == "" || strings.Trim(address.Path, "/") == "" {
		return nil
	}
	return []string{address.Host + address.RequestURI(), address.Host + address.EscapedPath()}
}

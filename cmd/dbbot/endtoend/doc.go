// Package endtoend has only tests. They run the whole bot against real servers and the local Slack. Read
// conversation_test.go first. The packages below it have more, so that each stays within Go's time limit.
package endtoend

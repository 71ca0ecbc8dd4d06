// Package stories has only tests. They play the stories of the demo, and the work of agents. Read
// demo_story_test.go first.
package stories

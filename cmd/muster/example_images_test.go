package main

import (
	"fmt"
	"os"
	"regexp"
	"testing"
)

// The examples for Kubernetes name the last release. They name the next one if they need its code.
func TestTheExamplesNameACurrentImage(t *testing.T) {
	var major, minor int
	if _, err := fmt.Sscanf(nextRelease, "%d.%d", &major, &minor); err != nil {
		t.Fatal(err)
	}
	current := regexp.MustCompile(fmt.Sprintf(`^%d\.(%d|%d)\.\d+$`, major, minor-1, minor))
	image := regexp.MustCompile(`image: .*/muster:(\S+)`)

	for _, name := range []string{"agents.yaml", "login.yaml"} {
		text, err := os.ReadFile("../../contrib/kubernetes/" + name)
		if err != nil {
			t.Fatal(err)
		}

		found := image.FindSubmatch(text)
		if found == nil {
			t.Errorf("contrib/kubernetes/%s names no image of muster", name)
		} else if !current.Match(found[1]) {
			t.Errorf("contrib/kubernetes/%s has the tag %s: write %s, or the release before it", name, found[1], nextRelease)
		}
	}
}

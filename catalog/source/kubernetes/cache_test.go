package kubernetes

import (
	"errors"
	"testing"
	"testing/synctest"

	"muster/catalog/source/kubernetes/kubeapi"
)

// The watches reconnect one by one. An empty list from another cluster must not remove the instances of this one.
func TestListsOfTwoClustersGiveNoNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache(new(Settings))
		for i := range c.feeds {
			c.feeds[i] = feedState{cluster: "prod"}
		}
		services := &feed[kubeapi.Service]{c, &c.feeds[0], c.keepService, c.putService, c.clearServices}
		services.Replace("prod", []*kubeapi.Service{{Metadata: kubeapi.Metadata{Namespace: "shop", Name: "web"}}})
		services.Watching(nil)
		if n := c.take(); !n.live || n.uid != "prod" || len(n.changed) != 1 {
			t.Fatalf("one cluster: %+v", n)
		}
		services.Replace("staging", nil)
		services.Watching(nil)
		if n := c.take(); n.live || !errors.Is(n.err, errMixed) || n.changed != nil {
			t.Errorf("two clusters: %+v", n)
		}
	})
}

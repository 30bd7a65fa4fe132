package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// rollout replaces the pods of a new Service one by one, as a Deployment does. No answer may have fewer pods than
// replicas, and a pod that has left the answers may not return.
func (c *cluster) rollout(service string) error {
	const replicas, total = 3, 18
	name := func(n int) string { return fmt.Sprint(service, "-", n) }
	start := func(n int) error {
		if err := c.startPod(service, name(n), "n1", []string{address(3, n)}); err != nil {
			return err
		}
		return c.awaitPods(service)
	}
	if err := c.createService(service); err != nil {
		return err
	}
	for n := range replicas {
		if err := start(n); err != nil {
			return err
		}
	}
	ctx, done := context.WithCancel(context.Background())
	var work errgroup.Group
	work.Go(func() error { return c.queryUntil(ctx, service, replicas) })
	work.Go(func() error {
		defer done()
		for n := replicas; n < total; n++ {
			if err := start(n); err != nil {
				return err
			}
			if err := c.deletePod(name(n-replicas), 300); err != nil {
				return err
			}
			if err := c.awaitPods(service); err != nil { // the terminating pod is out
				return err
			}
			if err := c.deletePod(name(n-replicas), 0); err != nil {
				return err
			}
		}
		return nil
	})
	return work.Wait()
}

func (c *cluster) queryUntil(ctx context.Context, service string, least int) error {
	var before []string
	gone := map[string]bool{}
	queries := 0
	for ; ctx.Err() == nil; queries++ {
		got, err := c.lookup(service)
		if err != nil {
			return err
		}
		if len(got) < least || slices.ContainsFunc(got, func(a string) bool { return gone[a] }) {
			return fmt.Errorf("the answer %s follows %s", got, before)
		}
		for _, a := range before {
			gone[a] = !slices.Contains(got, a)
		}
		before = got
		time.Sleep(2 * time.Millisecond)
	}
	fmt.Printf("ok: %d answers had at least %d pods\n", queries, least)
	return nil
}

// random changes pods and Services for some time. DNS must then equal the API server's list.
func (c *cluster) random(duration string) error {
	length, err := time.ParseDuration(duration)
	if err != nil {
		return err
	}
	apps := []string{"shop-a", "shop-b", "shop-c", "shop-d"}
	exists, running := map[string]bool{}, map[string]bool{}
	rng := rand.New(rand.NewPCG(1, 1))
	steps := 0
	for end := time.Now().Add(length); err == nil && time.Now().Before(end); steps++ {
		app, pod := apps[rng.IntN(len(apps))], ""
		if len(running) > 0 {
			pod = slices.Sorted(maps.Keys(running))[rng.IntN(len(running))]
		}
		switch draw := rng.IntN(100); {
		case !exists[app]:
			exists[app], err = true, c.createService(app)
		case draw < 2:
			exists[app], err = false, c.write(http.MethodDelete, services+"/"+app, "")
		case draw < 6:
			err = c.write(http.MethodPatch, services+"/"+app, `{"metadata": {"annotations": {"consul.hashicorp.com/service-tags": "v%d"}}}`, steps)
		case pod == "" || draw < 30 && len(running) < 60:
			pod = fmt.Sprint("random-", steps)
			running[pod], err = true, c.startPod(app, pod, "n1", []string{address(4, steps)})
		case draw < 45:
			delete(running, pod)
			err = c.deletePod(pod, 300*rng.IntN(2))
		case draw < 55:
			err = c.write(http.MethodPatch, pods+"/"+pod, `{"metadata": {"labels": {"app": %q}}}`, app)
		default:
			err = c.setReady(pod, rng.IntN(3) > 0)
		}
		time.Sleep(50 * time.Millisecond)
	}
	for _, app := range apps {
		switch {
		case err != nil:
		case exists[app]:
			err = c.awaitPods(app)
		default:
			err = c.awaitExactly(app, nil)
		}
	}
	if err == nil {
		fmt.Printf("ok: DNS equals the API server's list after %d operations\n", steps)
	}
	return err
}

package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/catalog/pkg/parallel"
	"muster/contrib/percentile"
)

// fill creates the Services shop-0, shop-1 and so on, each with one slice of ready endpoints. It keeps those that exist.
func (c *cluster) fill(serviceCount, endpointCount string) error {
	count, countErr := strconv.Atoi(serviceCount)
	each, eachErr := strconv.Atoi(endpointCount)
	if err := errors.Join(countErr, eachErr); err != nil {
		return err
	}
	return cmp.Or(parallel.Map(count, 4, func(n int) error {
		name := fmt.Sprint("shop-", n)
		if c.write(http.MethodGet, services+"/"+name, "") == nil {
			return nil
		}
		var endpoints []string
		for e := range each {
			endpoints = append(endpoints, fmt.Sprintf(`{"addresses": [%q], "nodeName": "n1", "zone": "eu-a", "targetRef": {"kind": "Pod", "name": "%s-6d4cf56db6-%05d"}}`, address(5, n*each+e), name, e))
		}
		return cmp.Or(
			c.write(http.MethodPost, services, `{"metadata": {"name": %q}, "spec": {"clusterIP": "None", "ports": [{"name": "http", "port": 80}]}}`, name),
			c.write(http.MethodPost, endpointSlices, `{"metadata": {"name": %q, "labels": {"kubernetes.io/service-name": %q}}, "addressType": "IPv4",
				"ports": [{"name": "http", "port": 80}], "endpoints": [%s]}`, name, name, strings.Join(endpoints, ",")))
	})...)
}

// delay prints the median and the 99th percentile of the time from a request that makes a pod unready until DNS leaves
// it out. That includes the API server and the controller.
func (c *cluster) delay(service string) error {
	const samples, replicas = 200, 3
	if err := c.createService(service); err != nil {
		return err
	}
	for n := range replicas {
		if err := c.startPod(service, fmt.Sprint(service, "-", n), "n1", []string{address(6, n)}); err != nil {
			return err
		}
	}
	var times []time.Duration
	for range samples {
		if err := cmp.Or(c.setReady(service+"-0", true), c.awaitPods(service)); err != nil {
			return err
		}
		began := time.Now()
		if err := cmp.Or(c.setReady(service+"-0", false), c.await(service, time.Millisecond, "one less", func(got []string) bool { return len(got) < replicas })); err != nil {
			return err
		}
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	fmt.Println(percentile.Of(times, 50).Milliseconds(), percentile.Of(times, 99).Milliseconds())
	return nil
}

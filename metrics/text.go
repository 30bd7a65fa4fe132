package metrics

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// ParseText returns the finite samples in the Prometheus text format, as an agent serves it. A histogram yields its
// _bucket, _sum and _count series, with the buckets in the order of the text.
func ParseText(text []byte) ([]Value, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("parse metrics: %w", err)
	}
	samples, err := expfmt.ExtractSamples(&expfmt.DecodeOptions{}, slices.Collect(maps.Values(families))...)
	if err != nil {
		return nil, fmt.Errorf("parse metrics: %w", err)
	}
	var out []Value
	for _, s := range samples {
		v := Value{Name: string(s.Metric[model.MetricNameLabel])}
		delete(s.Metric, model.MetricNameLabel)
		for name, value := range s.Metric {
			if v.Labels == nil {
				v.Labels = map[string]string{}
			}
			v.Labels[string(name)] = string(value)
		}
		out = appendFinite(out, v, float64(s.Value))
	}
	return out, nil
}

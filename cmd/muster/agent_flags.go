package main

import (
	"reflect"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/config"
	"muster/cmd/muster/console"
)

// pathList collects the values of several flags in the order they were given.
type pathList []string

// Set implements cli.Generic.
func (p *pathList) Set(path string) error {
	*p = append(*p, path)
	return nil
}

// String implements cli.Generic.
func (p *pathList) String() string { return strings.Join(*p, " ") }

// agentFlags returns the flags of the agent command. Config files and directories are collected in paths.
func agentFlags(paths *pathList) []cli.Flag {
	flags := []cli.Flag{
		console.SwitchFlag("dev", "run a server on loopback that keeps everything in memory, with the UI"),
		&cli.GenericFlag{Name: "config-file", Value: paths, Usage: "read settings, services and checks from `FILE` (repeatable; later ones override)"},
		&cli.GenericFlag{Name: "config-dir", Value: paths, Usage: "read the *.json and *.hcl files of `DIR` in alphabetical order (repeatable)"},
		&cli.GenericFlag{Name: "conf-dir", Value: paths, Usage: "the same as -config-dir", Hidden: true},
	}
	for _, f := range config.Flags {
		flag, _ := settingFlag(f)
		flags = append(flags, flag)
	}
	for _, f := range config.ForeignFlags {
		if f.Switch {
			flags = append(flags, &cli.BoolFlag{Name: f.Name, Hidden: true})
		} else {
			flags = append(flags, &cli.StringFlag{Name: f.Name, Hidden: true})
		}
	}
	return append(flags, &cli.StringSliceFlag{Name: "hcl", Usage: "configuration as `TEXT`, in HCL or JSON; overrides files (repeatable)"})
}

// settingFlag returns the flag for a setting and a function that reads its value.
func settingFlag(f config.Flag) (flag cli.Flag, value func(c *cli.Context) any) {
	name, aliases := f.Name(), strings.Fields(f.Names)[1:]
	switch t := f.Type(); {
	case t == reflect.TypeFor[time.Duration]():
		return &cli.DurationFlag{Name: name, Aliases: aliases, Usage: f.Usage, DefaultText: f.Default},
			func(c *cli.Context) any { return c.Duration(name) }
	case t.Kind() == reflect.Bool:
		return console.SwitchFlag(name, f.Usage, aliases...), func(c *cli.Context) any { return c.Bool(name) }
	case t.Kind() == reflect.Int:
		return &cli.IntFlag{Name: name, Aliases: aliases, Usage: f.Usage, DefaultText: f.Default},
			func(c *cli.Context) any { return c.Int(name) }
	case t.Kind() == reflect.String:
		return &cli.StringFlag{Name: name, Aliases: aliases, Usage: f.Usage, DefaultText: f.Default},
			func(c *cli.Context) any { return c.String(name) }
	}
	return &cli.StringSliceFlag{Name: name, Aliases: aliases, Usage: f.Usage, DefaultText: f.Default},
		func(c *cli.Context) any { return c.StringSlice(name) }
}

// flagSettings returns the values of the flags that were set, by config key.
func flagSettings(c *cli.Context) (map[string]any, error) {
	given := map[string]any{}
	for _, f := range config.Flags {
		if !c.IsSet(f.Name()) {
			continue
		}
		_, read := settingFlag(f)
		value := read(c)
		if f.Type().Kind() == reflect.Map {
			pairs := map[string]string{}
			for _, text := range value.([]string) {
				key, value, ok := strings.Cut(text, ":")
				if !ok || key == "" {
					return nil, console.Usagef(c, "-%s %q is not KEY:VALUE", f.Name(), text)
				}
				pairs[key] = value
			}
			value = pairs
		}
		given[f.Key] = value
	}
	for _, f := range config.ForeignFlags {
		switch {
		case !c.IsSet(f.Name) || f.Key == "":
		case f.Switch:
			given[f.Key] = c.Bool(f.Name)
		default:
			given[f.Key] = c.String(f.Name)
		}
	}
	return given, nil
}

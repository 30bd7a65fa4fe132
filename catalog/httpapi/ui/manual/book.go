package manual

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

const (
	indexPage     = "index.md"
	redirectsFile = "redirects.txt"
)

// book is the whole manual. It never changes once it is read.
type book struct {
	pages      map[string]*page  // by path, such as "use/services.md"
	movedPages map[string]string // today's path, by a path of an earlier release
	chapters   []chapter         // the sidebar
	sections   []*section        // what the search reads
}

// chapter is a heading of the index, with the links below it.
type chapter struct {
	Title string
	Links []link
}

func readBook(files fs.FS) (*book, error) {
	b := &book{pages: map[string]*page{}, movedPages: map[string]string{}}

	err := fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		return b.addPage(files, name)
	})
	if err != nil {
		return nil, err
	}

	b.addSynonyms()

	if err := b.addRedirects(files); err != nil {
		return nil, err
	}
	return b, nil
}

func (b *book) addPage(files fs.FS, name string) error {
	p, err := readPage(files, name)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	b.pages[name] = p

	// The index names every subject, so it would match every search.
	if name != indexPage {
		b.sections = append(b.sections, p.sections...)
		return nil
	}

	leadsToSection := func(l link) bool { return strings.Contains(l.Target, "#") }
	for _, s := range p.sections[1:] {
		pages := slices.DeleteFunc(slices.Clone(s.links), leadsToSection)
		if len(pages) > 0 { // a section that lists no page is not a chapter
			b.chapters = append(b.chapters, chapter{Title: s.Heading, Links: pages})
		}
	}
	return nil
}

func (b *book) addRedirects(files fs.FS) error {
	table, err := fs.ReadFile(files, redirectsFile)
	if err != nil {
		return err
	}

	for i, line := range strings.Split(string(table), "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] == "#" {
			continue
		}
		if len(fields) != 2 {
			return fmt.Errorf("%s:%d: write the old link and the new one", redirectsFile, i+1)
		}
		if err := b.addRedirect(fields[0], fields[1]); err != nil {
			return fmt.Errorf("%s:%d: %w", redirectsFile, i+1, err)
		}
	}
	return nil
}

// addRedirect makes an old link lead to its new place.
//
// A browser does not send the anchor, so the server can only redirect the page. The browser keeps the anchor. If that
// section has moved elsewhere, the page has a hidden link with the anchor as its id, and manual.js follows it.
func (b *book) addRedirect(from, to string) error {
	if b.section(to) == nil {
		return fmt.Errorf("the manual has no %s", to)
	}

	name, anchor, hasAnchor := strings.Cut(from, "#")
	if !hasAnchor {
		b.movedPages[name] = to
		return nil
	}

	if successor, moved := b.movedPages[name]; moved {
		name = successor
	}
	p := b.pages[name]
	if p == nil {
		return fmt.Errorf("add a line for the page %s before this one", name)
	}

	p.Moved[anchor] = to
	return nil
}

// section returns the section that a link leads to, or nil. Without an anchor, that is the first of the page.
func (b *book) section(target string) *section {
	name, anchor, _ := strings.Cut(target, "#")
	p := b.pages[name]
	if p == nil {
		return nil
	}

	for _, s := range p.sections {
		if anchor == "" || s.ID == anchor {
			return s
		}
	}
	return nil
}

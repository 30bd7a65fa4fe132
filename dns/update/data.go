package update

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/miekg/dns"
)

// CheckData returns an error if other DNS software would reject the data of a record that was just unpacked. One such
// record stops a zone transfer. miekg/dns accepts data that ends early, because updates delete records that way.
func CheckData(rr dns.RR) error {
	if rrtype := rr.Header().Rrtype; slices.Contains(uncheckedTypes, rrtype) {
		return fmt.Errorf("%s records are not supported, because a malformed one would stop zone transfers", dns.Type(rrtype))
	}
	if err := checkData(rr); err != nil {
		return fmt.Errorf("malformed %s record: %w", dns.Type(rr.Header().Rrtype), err)
	}
	return nil
}

// uncheckedTypes are obsolete or experimental types whose data other software checks, and muster does not. The numbers are
// WKS, A6, SINK, DSYNC, DOA and WALLET.
var uncheckedTypes = []uint16{
	dns.TypeMD, dns.TypeMF, dns.TypeX25, dns.TypeSIG, dns.TypeNXT, dns.TypeATMA, dns.TypeIPSECKEY, dns.TypeHIP, dns.TypeRKEY, dns.TypeZONEMD,
	dns.TypeL32, dns.TypeAMTRELAY, dns.TypeTA, dns.TypeDLV, 11, 38, 40, 66, 259, 262,
}

func checkData(rr dns.RR) error {
	switch rr.(type) {
	case *dns.A, *dns.AAAA, *dns.TXT, *dns.CNAME, *dns.PTR:
		return nil // they have one field, which cannot be unpacked in part
	}
	names, err := checkFields(rr)
	if err != nil {
		return err
	}
	received := int(rr.Header().Rdlength) // packing overwrites it
	data, err := dataOf(rr)
	if err != nil {
		return err
	}
	if !names && len(data) != received { // a name may have been compressed
		return errors.New("the data is incomplete")
	}
	return CheckValues(rr)
}

// checkFields returns an error if a name or a field of binary data is missing. It reports whether the type has names.
func checkFields(rr dns.RR) (names bool, err error) {
	v := reflect.ValueOf(rr).Elem()
	for _, f := range reflect.VisibleFields(v.Type()) {
		format := f.Tag.Get("dns")
		isName := strings.HasSuffix(format, "domain-name")
		names = names || isName
		if f.Type.Kind() == reflect.String && (isName || format == "hex" || format == "base64") && v.FieldByIndex(f.Index).Len() == 0 {
			return false, fmt.Errorf("%s is missing", f.Name)
		}
	}
	return names, nil
}

// CheckValues checks the rules of single types that BIND applies to a transfer. It is part of [CheckData].
func CheckValues(rr dns.RR) error {
	switch rr := rr.(type) {
	case *dns.SSHFP:
		return checkDigest(rr.FingerPrint, map[uint8]int{1: 20, 2: 32}[rr.Type])
	case *dns.DS:
		return checkDigest(rr.Digest, dsDigestSizes[rr.DigestType])
	case *dns.CDS:
		return CheckValues(&rr.DS)
	case *dns.HTTPS:
		return CheckValues(&rr.SVCB)
	case *dns.SVCB:
		return checkBinding(rr)
	case *dns.CAA:
		return require(caaTag.MatchString(rr.Tag), "the tag must consist of letters and digits")
	case *dns.NAPTR:
		return checkSubstitution(rr.Regexp)
	case *dns.LOC:
		return require(validLocation(rr), "a value is out of range")
	case *dns.KEY:
		return require(rr.Flags>>14 != 3 && rr.Algorithm < dns.PRIVATEDNS, "the flags say that there is no key, or the algorithm is private")
	case *dns.CDNSKEY:
		return require(rr.Algorithm < dns.PRIVATEDNS, "the algorithm is private")
	}
	return nil
}

func require(ok bool, otherwise string) error {
	if !ok {
		return errors.New(otherwise)
	}
	return nil
}

var (
	dsDigestSizes = map[uint8]int{dns.SHA1: 20, dns.SHA256: 32, dns.GOST94: 32, dns.SHA384: 48, 5: 32, 6: 32}
	caaTag        = regexp.MustCompile(`^[a-zA-Z0-9]+$`)
)

// checkDigest checks the length of a digest in hex. A size of 0 allows any.
func checkDigest(digest string, size int) error {
	return require(size == 0 || len(digest) == 2*size, fmt.Sprintf("the digest must have %d octets", size))
}

// checkBinding checks the parameters of an SVCB or HTTPS record (RFC 9460 sections 7 and 8).
func checkBinding(rr *dns.SVCB) error {
	has := func(key dns.SVCBKey) bool {
		return slices.ContainsFunc(rr.Value, func(v dns.SVCBKeyValue) bool { return v.Key() == key })
	}
	for _, v := range rr.Value {
		valid := true
		switch v := v.(type) {
		case *dns.SVCBMandatory:
			valid = len(v.Code) > 0 && v.Code[0] != dns.SVCB_MANDATORY && slices.IsSorted(v.Code) && len(slices.Compact(slices.Clone(v.Code))) == len(v.Code) &&
				!slices.ContainsFunc(v.Code, func(key dns.SVCBKey) bool { return !has(key) })
		case *dns.SVCBAlpn:
			valid = len(v.Alpn) > 0
		case *dns.SVCBNoDefaultAlpn:
			valid = has(dns.SVCB_ALPN)
		case *dns.SVCBDoHPath:
			valid = strings.HasPrefix(v.Template, "/") && strings.Contains(v.Template, "{?dns}") && utf8.ValidString(v.Template)
		}
		if !valid {
			return fmt.Errorf("parameter %s is invalid", v.Key())
		}
	}
	return nil
}

// checkSubstitution checks the expression of a NAPTR record, which looks like !pattern!replacement! (RFC 3402 section
// 3.2). The text has the escapes of zone files.
func checkSubstitution(text string) error {
	if text == "" {
		return nil
	}
	invalid := errors.New("the expression must have the form !pattern!replacement! with an optional i")
	text = strings.NewReplacer(`\\`, `\`, `\"`, `"`).Replace(text)
	delimiter := text[:1]
	parts := strings.Split(strings.ReplaceAll(text[1:], `\`+delimiter, "x"), delimiter)
	if strings.ContainsAny(delimiter, `0123456789\i`) || len(parts) != 3 || parts[0] == "" || parts[2] != "" && parts[2] != "i" {
		return invalid
	}
	pattern, err := regexp.CompilePOSIX(parts[0])
	if err != nil {
		return err
	}
	for _, escape := range backslashed.FindAllString(parts[1], -1) {
		if group, err := strconv.Atoi(escape[1:]); len(escape) == 1 || err == nil && (group == 0 || group > pattern.NumSubexp()) {
			return fmt.Errorf("the pattern has no group for %s", escape)
		}
	}
	return nil
}

var backslashed = regexp.MustCompile(`\\.?`)

// validLocation checks the ranges of RFC 1876 section 2.
func validLocation(rr *dns.LOC) bool {
	for _, size := range []uint8{rr.Size, rr.HorizPre, rr.VertPre} {
		if size != 0 && (size>>4 == 0 || size>>4 > 9 || size&15 > 9) {
			return false
		}
	}
	within := func(angle uint32, degrees int64) bool {
		off := int64(angle) - dns.LOC_EQUATOR
		return max(off, -off) <= degrees*dns.LOC_DEGREES
	}
	return rr.Version == 0 && within(rr.Latitude, 90) && within(rr.Longitude, 180)
}

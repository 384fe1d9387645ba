package keystore

import (
	"bytes"
	"encoding/asn1"
	"errors"
	"math/bits"
)

// This file converts ASN.1 from the encoding BER to DER. Bouncy Castle writes PKCS12 in BER, and so do EJBCA and other programs that
// use it, but encoding/asn1 reads only DER.
//
// In both encodings a value is a tag, a length and the content. A length below 0x80 takes one byte. A longer one is 0x80+n, followed
// by n bytes: 82 01 00 means 256. BER also allows an "indefinite" length, written as 0x80, whose content ends with two zero bytes.
// And it allows a string to be split into a list of parts.

const (
	constructed = 0x20 // the bit of a tag that says that the content is a list of values
	tagSequence = constructed | asn1.TagSequence
	// maxDepth limits the nesting of values. Real files have about ten levels.
	maxDepth = 32
)

var errStructure = errors.New("the file is damaged: its ASN.1 structure is not valid")

// toDER converts the first value of ber, and returns the bytes after it as rest. It makes all lengths definite and as short as
// possible, and it joins strings that are split into parts. depth is the number of values around this one.
func toDER(ber []byte, depth int) (der, rest []byte, err error) {
	const longTag = 0x1f // these bits announce a tag of several bytes, which PKCS #12 never uses
	if len(ber) < 2 || ber[0]&longTag == longTag || depth > maxDepth {
		return nil, nil, errStructure
	}
	tag := ber[0]
	isList := tag&constructed != 0
	isIndefinite := ber[1] == 0x80
	var content []byte
	switch {
	case isList && isIndefinite:
		content, rest, err = indefiniteListToDER(ber[2:], depth+1)
	case isList:
		content, rest, err = definiteListToDER(ber[1:], depth+1)
	case isIndefinite: // only a list may have an indefinite length
		err = errStructure
	default:
		content, rest, err = cutContent(ber[1:])
	}
	if err != nil {
		return nil, nil, err
	}
	primitive := tag &^ constructed
	isString := primitive == asn1.TagOctetString || primitive == asn1.TagBMPString
	if isString && isList {
		tag = primitive
		if content, err = joinParts(content); err != nil {
			return nil, nil, err
		}
	}
	return encode(tag, content), rest, nil
}

// indefiniteListToDER converts values until it meets two zero bytes, and returns the bytes after these as rest.
func indefiniteListToDER(ber []byte, depth int) (content, rest []byte, err error) {
	for !bytes.HasPrefix(ber, []byte{0, 0}) {
		var value []byte
		if value, ber, err = toDER(ber, depth); err != nil {
			return nil, nil, err
		}
		content = append(content, value...)
	}
	return content, ber[2:], nil
}

func definiteListToDER(ber []byte, depth int) (content, rest []byte, err error) {
	list, rest, err := cutContent(ber)
	if err != nil {
		return nil, nil, err
	}
	for len(list) > 0 {
		var value []byte
		if value, list, err = toDER(list, depth); err != nil {
			return nil, nil, err
		}
		content = append(content, value...)
	}
	return content, rest, nil
}

// cutContent reads a definite length, and returns that many bytes.
func cutContent(b []byte) (content, rest []byte, err error) {
	length := int(b[0])
	b = b[1:]
	if length > 0x80 { // the long form: the low bits say how many bytes the length has
		size := length & 0x7f
		if size > len(b) {
			return nil, nil, errStructure
		}
		length = 0
		for _, digit := range b[:size] {
			if length > len(b)>>8 { // the next digit would take it beyond len(b); stopping here prevents an overflow
				return nil, nil, errStructure
			}
			length = length<<8 | int(digit)
		}
		b = b[size:]
	}
	if length > len(b) {
		return nil, nil, errStructure
	}
	return b[:length], b[length:], nil
}

func joinParts(parts []byte) (joined []byte, err error) {
	for len(parts) > 0 {
		var part asn1.RawValue
		parts, err = asn1.Unmarshal(parts, &part)
		if err != nil || part.IsCompound {
			return nil, errStructure
		}
		joined = append(joined, part.Bytes...)
	}
	return joined, nil
}

func encode(tag byte, content []byte) []byte {
	const roomForHeader = 6
	der := append(make([]byte, 0, len(content)+roomForHeader), tag)
	if len(content) < 0x80 {
		return append(append(der, byte(len(content))), content...)
	}
	size := (bits.Len(uint(len(content))) + 7) / 8
	der = append(der, 0x80|byte(size))
	for i := size - 1; i >= 0; i-- {
		der = append(der, byte(len(content)>>(8*i)))
	}
	return append(der, content...)
}

package bmc

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"uuid"
)

// UUID identifies a machine. The zero value is an unknown one.
type UUID [16]byte

// sampleUUID is in the firmware of all boards whose vendor has not replaced AMI's example.
var sampleUUID = UUID{3, 0, 2, 0, 4, 0, 5, 0, 0, 6, 0, 7, 0, 8, 0, 9}

// ParseUUID parses 32 hexadecimal digits, with or without hyphens.
func ParseUUID(text string) (UUID, error) {
	value, err := hex.DecodeString(strings.ReplaceAll(strings.TrimSpace(text), "-", ""))
	if err != nil || len(value) != len(UUID{}) {
		return UUID{}, errors.New("expected 32 hexadecimal digits")
	}
	return UUID(value), nil
}

// String returns the usual notation.
func (u UUID) String() string { return uuid.UUID(u).String() }

// identifies is false for what firmware without a UUID reports.
func (u UUID) identifies() bool {
	return bytes.Count(u[:], u[:1]) < len(u) && !slices.Contains(sampleUUID.orders(), u)
}

// IsSameMachine reports whether two UUIDs identify one machine.
func (u UUID) IsSameMachine(other UUID) bool {
	return u.identifies() && (slices.Contains(u.orders(), other) || slices.Contains(other.orders(), u))
}

// orders returns the UUID as RFC 4122, SMBIOS and IPMI order its bytes. Vendors use any of them.
func (u UUID) orders() []UUID {
	reversed := u
	slices.Reverse(reversed[:])
	return []UUID{u, u.littleEndian(), reversed, reversed.littleEndian()}
}

func (u UUID) littleEndian() UUID {
	slices.Reverse(u[:4])
	slices.Reverse(u[4:6])
	slices.Reverse(u[6:8])
	return u
}

package systemca

import (
	"crypto/x509"
	"testing"
)

func TestTheStoreIsThatOfTheStandardLibrary(t *testing.T) {
	want, err := x509.SystemCertPool()
	if err != nil {
		t.Skip("this machine's store is unreadable:", err)
	}
	if !Read().Pool().Equal(want) {
		t.Error("a supervisor would trust other CAs than a new command")
	}
}

#!/bin/bash
# sign.sh URL - signs the file Release with a new key, and writes signed.sources for the archive at that URL.
set -euo pipefail
GNUPGHOME=$(mktemp -d)
export GNUPGHOME
trap 'gpgconf --kill gpg-agent; rm -r "$GNUPGHOME"' EXIT
gpg --batch --passphrase '' --quick-generate-key archive ed25519 sign
gpg --clearsign <Release >InRelease
{
    printf 'Types: deb\nURIs: %s\nSuites: ./\nSigned-By:\n' "$1"
    gpg --armor --export | sed 's/^$/./; s/^/ /'
} >signed.sources

// SPDX-License-Identifier: Apache-2.0

//go:build tools

// Package tools names the programs that `make grpc-interop` builds, so that go.mod and go.sum pin their versions.
package tools

import (
	_ "github.com/fullstorydev/grpcurl/cmd/grpcurl"
	_ "github.com/summerwind/h2spec/cmd/h2spec"
	_ "google.golang.org/grpc/interop/client"
)

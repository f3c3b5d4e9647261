package interview

import (
	"net"
	"slices"
	"strings"

	"cryptoserve/api/wire"
)

// Names is the Field of the question about the names in the API certificate.
const Names = "config.names"

func namesQuestion(p wire.SetupPlace) Question {
	return Question{
		Field: Names, Name: "Certificate names", Default: strings.Join(p.Names, ", "), Optional: true,
		Consequence: "Comma-separated DNS names and IP addresses at which clients reach this node, including any " +
			"NAT address. The host of the cluster address is added.",
		configKeys: []string{"names"},
		set: func(in *wire.FirstRun, text string) {
			names := splitNames(text)
			if slices.Equal(names, p.Names) { // the node applies its own default
				delete(in.Config, "names")
				return
			}

			cluster, _ := in.Config["cluster"].(map[string]any)
			address, _ := cluster["advertise"].(string)
			peer, _, _ := net.SplitHostPort(address) // the node rejects a malformed address
			peer, _, _ = strings.Cut(strings.TrimSuffix(peer, "."), "%")
			if peer != "" && !slices.Contains(names, peer) {
				names = append(names, peer)
			}
			in.Config["names"] = names
		},
	}
}

func splitNames(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// OfferName adds the host that the operator connected to, which the node cannot see through DNS or NAT, to the default
// answer of the Names question. It modifies and returns questions.
func OfferName(questions []Question, dialed string) []Question {
	dialed, _, _ = strings.Cut(strings.TrimSuffix(dialed, "."), "%")

	switch q := QuestionFor(questions, Names); {
	case q == nil, dialed == "", slices.Contains(splitNames(q.Default), dialed):
	case net.ParseIP(dialed).IsLoopback(): // a tunnel, which other clients cannot use
		q.Default += ", " + dialed
	default:
		q.Default = dialed + ", " + q.Default
	}
	return questions
}

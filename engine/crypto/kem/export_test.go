package kem

import (
	"cryptoserve/engine/crypto/algs"
)

// Sizes returns the sizes of an algorithm.
func Sizes(name algs.Name) (Size, error) {
	s, err := lookup("kem.Sizes", name)
	if err != nil {
		return Size{}, err
	}
	return s.size(), nil
}

// Algorithm returns the name that the key was parsed for.
func (p *PublicKey) Algorithm() algs.Name { return p.name }

// Algorithm returns the name that the key was parsed for.
func (k *PrivateKey) Algorithm() algs.Name { return k.name }

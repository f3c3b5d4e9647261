package mac

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"

	prf "github.com/tink-crypto/tink-go/v2/prf/subtle"
)

// cmac computes AES-CMAC incrementally, as described in the package documentation.
type cmac struct {
	last  *prf.AESCMACPRF
	chain cipher.BlockMode // CBC with a zero IV over everything before tail
	state [aes.BlockSize]byte
	// tail buffers the last bytes of the message. While the message is at most two blocks long, tail holds all of it.
	// For a longer message, tail always holds more than one block and at most two.
	tail [2 * aes.BlockSize]byte
	n    int
	// scratch receives the CBC output, of which only the last block is used. It is allocated on first use.
	scratch []byte
}

func startCMAC(key, _ []byte, _ int) (computation, error) {
	last, err := prf.NewAESCMACPRF(key)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	c := &cmac{last: last}
	c.chain = cipher.NewCBCEncrypter(block, c.state[:]) // zeros: SP 800-38B section 6.2
	return c, nil
}

func (c *cmac) write(p []byte) {
	for len(p) > 0 {
		if c.n == len(c.tail) {
			c.encrypt(c.tail[:aes.BlockSize])
			copy(c.tail[:], c.tail[aes.BlockSize:])
			c.n -= aes.BlockSize
		}
		// Fast path: if c.tail holds exactly one block and p is long, encrypt p directly without buffering it. Only the
		// last two blocks of p are buffered in c.tail; the final one may be partial.
		if c.n == aes.BlockSize && len(p) > 2*aes.BlockSize {
			c.encrypt(c.tail[:aes.BlockSize])
			bulk := (len(p) - aes.BlockSize - 1) / aes.BlockSize * aes.BlockSize
			c.encrypt(p[:bulk])
			c.n, p = 0, p[bulk:]
		}
		k := copy(c.tail[c.n:], p)
		c.n += k
		p = p[k:]
	}
}

// encrypt advances the CBC chain over whole blocks.
func (c *cmac) encrypt(blocks []byte) {
	if c.scratch == nil {
		c.scratch = make([]byte, 64*aes.BlockSize)
	}
	for len(blocks) > 0 {
		k := min(len(blocks), len(c.scratch))
		c.chain.CryptBlocks(c.scratch[:k], blocks[:k])
		copy(c.state[:], c.scratch[k-aes.BlockSize:k])
		blocks = blocks[k:]
	}
}

func (c *cmac) sum() []byte {
	// Fold the CBC state into the first block of the tail. For a message of at most two blocks, the state is still zero
	// and this changes nothing.
	subtle.XORBytes(c.tail[:aes.BlockSize], c.tail[:aes.BlockSize], c.state[:])
	tag, _ := c.last.ComputePRF(c.tail[:c.n], aes.BlockSize) // fails only if the output exceeds one block
	return tag
}

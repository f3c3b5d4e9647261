package client

import (
	"context"

	"cryptoserve/api/wire"
)

// DescribeRequest adds the details that the list of requests lacks, because only the affected node has them: the issuer
// and names of a certificate, and its warnings. It makes no call for other kinds of request.
func (c *Client) DescribeRequest(ctx context.Context, r *wire.ClusterRequest) error {
	if r.Digest == "" {
		return nil
	}
	p, err := c.CertificateProcedure(ctx, r.Node)
	if err != nil {
		return err
	}
	if p.Pending == nil || p.Pending.Digest != r.Digest {
		p.Pending = &wire.CertificateChain{Digest: r.Digest}
	}
	r.Details = append(r.Details, p.Pending.Review()...)
	return nil
}

//go:build lifecycle

package lifecycletest

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/certfile"
)

// kmipObject is a symmetric key that the KMIP client has created.
type kmipObject struct {
	id        string
	material  []byte
	destroyed bool
}

// replaceKMIPObject destroys the oldest object without a waiting period, and creates another one, which it rekeys.
func replaceKMIPObject(w *world) {
	o := find(w.model.objects, func(o *kmipObject) bool { return !o.destroyed })
	w.note("destroy KMIP object %s", o.id)
	w.operator("destroy "+o.id, func(c *client.Client) error {
		current, err := c.KMIPObject(w.ctx, o.id)
		if err == nil && current.DestroyedAt == "" && !current.Erased {
			_, err = c.DestroyKMIPObject(w.ctx, o.id, wire.DestroyKMIPObjectRequest{Reason: "test", WaitDays: new(0), Force: true})
		}
		return err
	})
	o.destroyed = true
	w.createKMIPObject()
	w.rekeyKMIPObject(w.model.objects[len(w.model.objects)-1].id)
}

// rekeyKMIPObject finds the replacement by its link, because an earlier attempt may have succeeded without a response.
func (w *world) rekeyKMIPObject(id string) {
	o, replacement := &kmipObject{}, &payloads.LocateRequestPayload{Attribute: []kmip.Attribute{{
		AttributeName:  kmip.AttributeNameLink,
		AttributeValue: kmip.Link{LinkType: kmip.LinkTypeReplacedObjectLink, LinkedObjectIdentifier: id},
	}}}
	w.eventually("rekey a KMIP object", func() error {
		return w.withKMIP(w.entryNode(), func(send kmipSender) error {
			rekeyed, err := send(&payloads.RekeyRequestPayload{UniqueIdentifier: id})
			if err != nil {
				return err
			}
			item, err := send(replacement)
			if err != nil {
				return err
			}
			found, ok := item.ResponsePayload.(*payloads.LocateResponsePayload)
			if !ok || len(found.UniqueIdentifier) != 1 {
				return fmt.Errorf("KMIP object %s has the replacements %v: %w", id, found, errors.Join(rekeyed.Err(), item.Err()))
			}
			o.id = found.UniqueIdentifier[0]
			o.material, err = getKMIPKey(send, o.id)
			return err
		})
	})
	w.note("rekeyed KMIP object %s to %s", id, o.id)
	w.model.objects = append(w.model.objects, o)
}

func (w *world) enrollKMIPClient() {
	key, request, err := certfile.NewClientKey(certfile.P256, "database")
	w.must(err)
	w.operator("enroll a KMIP client", func(c *client.Client) error {
		enrolled, err := c.EnrollKMIPClient(w.ctx, wire.EnrollKMIPClientRequest{Name: "database", CSR: string(request)})
		if err == nil {
			w.kmipCertificate, err = tls.X509KeyPair([]byte(enrolled.Client.Certificate), key)
		}
		return err
	})
}

func (w *world) createKMIPObject() {
	o, request := &kmipObject{}, &payloads.CreateRequestPayload{
		ObjectType: kmip.ObjectTypeSymmetricKey,
		TemplateAttribute: kmip.TemplateAttribute{Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(256)},
		}},
	}
	w.eventually("create a KMIP object", func() error {
		return w.withKMIP(w.entryNode(), func(send kmipSender) error {
			item, err := send(request)
			if err != nil {
				return err
			}
			created, ok := item.ResponsePayload.(*payloads.CreateResponsePayload)
			if item.Err() != nil || !ok {
				return fmt.Errorf("%T: %w", item.ResponsePayload, item.Err())
			}
			o.id = created.UniqueIdentifier
			o.material, err = getKMIPKey(send, o.id)
			return err
		})
	})
	w.note("created KMIP object %s", o.id)
	w.model.objects = append(w.model.objects, o)
}

// kmipSender sends one operation. Its errors are transient; the item holds any other failure.
type kmipSender func(kmip.OperationPayload) (*kmip.ResponseBatchItem, error)

// withKMIP calls f with a connection to the KMIP port of a node.
func (w *world) withKMIP(n *node, f func(kmipSender) error) error {
	config := &tls.Config{RootCAs: w.roots, Time: n.now, Certificates: []tls.Certificate{w.kmipCertificate}}
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", n.kmip, config)
	if err != nil {
		return pending("%v", err)
	}
	defer conn.Close()
	w.must(conn.SetDeadline(time.Now().Add(time.Minute)))
	stream := ttlv.NewStream(conn, 0)
	return f(func(operation kmip.OperationPayload) (*kmip.ResponseBatchItem, error) {
		request, response := kmip.NewRequestMessage(kmip.V1_4, operation), kmip.ResponseMessage{}
		if err := stream.RoundTrip(&request, &response); err != nil || len(response.BatchItem) != 1 {
			return nil, pending("no KMIP response: %v", err)
		}
		item := &response.BatchItem[0]
		if item.Err() != nil && item.ResultReason == kmip.ResultReasonGeneralFailure { // the node is unavailable
			return nil, pending("%v", item.Err())
		}
		return item, nil
	})
}

// getKMIPKey returns the material of an object, or nil if the object does not exist or is destroyed.
func getKMIPKey(send kmipSender, id string) ([]byte, error) {
	item, err := send(&payloads.GetRequestPayload{UniqueIdentifier: id})
	if err != nil || item.ResultReason == kmip.ResultReasonItemNotFound {
		return nil, err
	}
	got, ok := item.ResponsePayload.(*payloads.GetResponsePayload)
	if item.Err() != nil || !ok {
		return nil, fmt.Errorf("get KMIP object %s: %T: %w", id, item.ResponsePayload, item.Err())
	}
	return got.SymmetricKey()
}

// checkKMIPObjects verifies that a node returns the material of exactly the objects that were not destroyed.
func (w *world) checkKMIPObjects(n *node) error {
	return w.withKMIP(n, func(send kmipSender) error {
		for _, o := range w.model.objects {
			switch material, err := getKMIPKey(send, o.id); {
			case err != nil:
				return err
			case o.destroyed && material != nil:
				return fmt.Errorf("KMIP object %s is readable, but was destroyed", o.id)
			case !o.destroyed && (material == nil || !bytes.Equal(material, o.material)):
				return fmt.Errorf("KMIP object %s is lost or has other material", o.id)
			}
		}
		return nil
	})
}

// restoreObjects adds the lost KMIP objects and keeps the destructions of both states.
func (m *model) restoreObjects(b *model) {
	for _, old := range cloneAll(b.objects) {
		if o := find(m.objects, func(o *kmipObject) bool { return o.id == old.id }); o != nil {
			o.destroyed = o.destroyed || old.destroyed
		} else {
			m.objects = append(m.objects, old)
		}
	}
}

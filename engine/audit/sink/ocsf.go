package sink

import (
	"strconv"
	"strings"
	"time"
)

const (
	// In OCSF, category_uid is class_uid / categoryUnit, and type_uid is class_uid * typeUnit + activity_id.
	categoryUnit = 1000
	typeUnit     = 100
)

// appendOCSF appends a record in the Open Cybersecurity Schema Framework. Fields without an equivalent in the event
// class are placed under "unmapped" with their native names.
func appendOCSF(b []byte, l *line) []byte {
	a := eventTypeOf(string(l.text(memberAction)))
	number := func(name string, n int64) { b = strconv.AppendInt(append(b, name...), n, 10) }
	at, _ := time.Parse(time.RFC3339Nano, string(l.text(memberTime))) // the log writes only this format
	number(`{"time":`, at.UnixMilli())
	number(`,"category_uid":`, int64(a.class/categoryUnit))
	number(`,"class_uid":`, int64(a.class))
	number(`,"activity_id":`, int64(a.activity))
	number(`,"type_uid":`, int64(a.class)*typeUnit+int64(a.activity))
	if a.activity == otherActivity {
		b = l.add(b, `,"activity_name":`, memberAction)
	}
	b = append(b, ocsfStatus(l)...)
	b = l.add(b, `,"status_code":`, memberCode)
	b = l.add(b, `,"status_detail":`, memberCause)

	b = append(b, `,"metadata":{"version":"1.6.0","product":{"name":"CryptoServe Appliance","vendor_name":"CryptoServe"},"log_name":"audit","uid":"`...)
	b = appendID(b, l)
	b = append(append(b, `","sequence":`...), l.value[memberSequence]...)
	b = l.add(b, `,"original_time":`, memberTime)
	b = l.add(b, `,"log_provider":`, memberNode)
	b = l.add(b, `,"event_code":`, memberAction)
	b = l.add(b, `,"tenant_uid":`, memberTenant)
	b = l.add(b, `,"correlation_uid":`, memberRequestID)
	b = append(b, '}')
	b = appendActor(b, l)
	b = l.addAndClose(b, `,"http_request":{"user_agent":`, memberUserAgent)

	unmapped := []int{memberPrevious, memberHash, memberKind, memberLatency}
	switch a.class {
	case authentication:
		b = append(b, `,"service":{"name":"cryptoserve"},"user":`...)
		b = appendUser(b, l)
		unmapped = append(unmapped, memberResource, memberContext, memberKeyID)
	case entityManagement:
		b = appendEntity(b, l)
		unmapped = append(unmapped, memberContext, memberKeyID)
	case apiActivity:
		b = append(b, `,"api":{"operation":`...)
		b = append(b, l.value[memberAction]...)
		b = l.addAndClose(b, `,"request":{"uid":`, memberRequestID)
		b = append(b, '}')
		b = appendResources(b, l)
	}
	b = append(b, `,"unmapped":{"result":`...)
	b = append(b, l.value[memberResult]...)
	for _, member := range unmapped {
		b = l.add(b, `,"`+memberNames[member]+`":`, member)
	}
	for _, more := range l.others {
		b = append(append(b, ','), more...)
	}
	if items := l.value[memberItems]; items != nil {
		b = appendItems(append(b, `,"items":`...), items)
	}
	return append(b, "}}"...)
}

// ocsfStatus returns the severity and status attributes. OCSF has no equivalent of the result "started", so that result
// is reported as Other (99).
func ocsfStatus(l *line) string {
	switch string(l.text(memberResult)) {
	case "success":
		return `,"severity_id":1,"status_id":1`
	case "started":
		return `,"severity_id":1,"status_id":99,"status":"started"`
	case "denied":
		return `,"severity_id":2,"status_id":2`
	default:
		return `,"severity_id":3,"status_id":2`
	}
}

// appendActor appends the actor and src_endpoint attributes.
func appendActor(b []byte, l *line) []byte {
	switch kind := string(l.text(memberKind)); {
	case kind == "application" && l.value[memberSubject] != nil:
		b = l.addAndClose(b, `,"actor":{"app_uid":`, memberSubject)
	case kind == "appliance":
		b = append(b, `,"actor":{"app_name":"cryptoserve"}`...)
	default:
		b = append(appendUser(append(b, `,"actor":{"user":`...), l), '}')
	}
	switch {
	case l.value[memberSource] == nil:
		return l.addAndClose(b, `,"src_endpoint":{"name":`, memberNode)
	case isAddress(l.text(memberSource)):
		return l.addAndClose(b, `,"src_endpoint":{"ip":`, memberSource)
	default:
		return l.addAndClose(b, `,"src_endpoint":{"name":`, memberSource)
	}
}

func appendUser(b []byte, l *line) []byte {
	if l.value[memberSubject] == nil {
		return append(b, `{"name":"unknown"}`...)
	}
	return l.addAndClose(b, `{"uid":`, memberSubject)
}

// entities maps a resource kind to its OCSF entity type attributes. It lists only the kinds for which OCSF defines a
// type ID.
var entities = map[string]string{
	"user": `"type_id":2,"type":"User"`, "tenant": `"type_id":4,"type":"Organization"`, "policy": `"type_id":5,"type":"Policy"`,
}

// appendEntity appends the entity that was changed. The caller also writes the context and key ID under "unmapped".
func appendEntity(b []byte, l *line) []byte {
	group, _, _ := strings.Cut(string(l.text(memberAction)), ".")
	kind := entities[group]
	if kind == "" {
		kind = `"type_id":99,"type":"` + group + `"`
	}
	b = append(append(b, `,"entity":{`...), kind...)
	switch {
	case l.value[memberResource] != nil:
		return l.addAndClose(b, `,"uid":`, memberResource)
	case l.value[memberKeyID] != nil:
		return l.addAndClose(b, `,"uid":`, memberKeyID)
	case l.value[memberContext] != nil:
		return l.addAndClose(b, `,"name":`, memberContext)
	default:
		return append(append(append(b, `,"name":"`...), group...), `"}`...)
	}
}

// appendResources appends the context, key and resource that an API call used.
func appendResources(b []byte, l *line) []byte {
	start := `,"resources":[{"type":"`
	for _, r := range []struct {
		kind, name string
		member     int
	}{{"context", "name", memberContext}, {"key", "uid", memberKeyID}, {"resource", "uid", memberResource}} {
		if l.value[r.member] != nil {
			b = l.addAndClose(b, start+r.kind+`","`+r.name+`":`, r.member)
			start = `,{"type":"`
		}
	}
	if start[1] == '{' {
		b = append(b, ']')
	}
	return b
}

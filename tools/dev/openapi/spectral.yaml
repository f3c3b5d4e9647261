extends: ["spectral:oas"]
rules:
  # Each deployment has its own operator, so the document has no contact to list.
  info-contact: "off"
  # Every operation has a summary, and a description only if there is more to say.
  operation-description: "off"
  # A schema that no operation uses any longer still defines a released type of the Go and Python SDKs.
  oas3-unused-component: "off"

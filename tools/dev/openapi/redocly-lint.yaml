extends: [recommended-strict]
rules:
  # The browser login operations only redirect.
  operation-2xx-response: "off"
  # The probes cannot be rejected, and the setup API describes its errors with a default response.
  operation-4xx-response: "off"
  # A schema that no operation uses any longer still defines a released type of the Go and Python SDKs.
  no-unused-components: "off"

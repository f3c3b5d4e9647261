//go:build clients

package main

import (
	"crypto/tls"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/appliance/test/programs"
)

// javaServer completes a handshake with each client. Its first statements come from the manual.
const javaServer = `import java.io.IOException;
import java.net.*;
import java.nio.file.*;
import java.security.*;
import javax.net.ssl.*;

public class Server {
    public static void main(String[] args) throws Exception {
        RECIPE
        ServerSocket listener = context.getServerSocketFactory().createServerSocket();
        URI address = URI.create("tls://" + args[0]);
        listener.bind(new InetSocketAddress(address.getHost(), address.getPort()));
        while (true) {
            try (SSLSocket client = (SSLSocket) listener.accept()) {
                client.startHandshake();
            } catch (IOException e) {
                e.printStackTrace();
            }
        }
    }
}`

func TestClientJavaTLS(t *testing.T) {
	for _, algorithm := range []string{"RSA-2048", "ECDSA-P256"} {
		t.Run(algorithm, func(t *testing.T) {
			h := newHost(t, startNode(t, built("cryptoserved")))
			h.certifiedKey("www", algorithm, "serverAuth")
			h.shell(h.block("slotListIndex"))
			h.write("Server.java", strings.Replace(javaServer, "RECIPE", h.block("SSLContext"), 1))

			address := programs.FreeAddress(t)
			cmd := exec.Command("java", "Server.java", address)
			cmd.Dir = h.dir
			server := programs.StartUntilCleanup(t, cmd, syscall.SIGKILL)

			handshake := h.tlsClient(server, address)
			for _, version := range []uint16{tls.VersionTLS13, tls.VersionTLS12} {
				if err := handshake(version); err != nil {
					t.Errorf("%s: %v\n%s", tls.VersionName(version), err, server.Output)
				}
			}
		})
	}
}

"""A threaded application for BenchmarkAvailability: decrypt.py SERVERS CONTEXT CIPHERTEXT_HEX

A POST request decrypts the ciphertext. A GET request returns the node in use, which is initially the first of SERVERS.
"""

import sys
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from cryptoserve_appliance import CryptoServe, CryptoServeError

servers = sys.argv[1].split(",")
context = sys.argv[2]
ciphertext = bytes.fromhex(sys.argv[3])

crypto = CryptoServe(app_name="benchmark", server_url=servers, auto_register=False)
crypto.decrypt(ciphertext, context=context)
nodes = crypto._runner.nodes
nodes.prefer(servers[0])


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        self.respond(200, nodes.pick().encode())

    def do_POST(self):
        try:
            self.respond(200, crypto.decrypt(ciphertext, context=context))
        except CryptoServeError as error:
            self.respond(503, str(error).encode())

    def respond(self, status, body):
        with suppress(ConnectionError):  # the caller's deadline has passed
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)


class Server(ThreadingHTTPServer):
    request_queue_size = 256


server = Server(("127.0.0.1", 0), Handler)
print(f"ready http://127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()

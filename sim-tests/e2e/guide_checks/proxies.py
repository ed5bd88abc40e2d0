"""Runs the proxy recipes in real web servers, and uses a forum through each of them."""

import json
import resource
import shlex
import signal
import socket
import ssl
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from system import DEADLINE_S, eventually, free_ports, require

from .blocks import Guides
from .servers import FORUM, LocalSystem
from .shell import Shell

PAGE = "docs/operators/https.md"
APACHE_MODULES = "authz_core env socache_shmcb ssl headers proxy proxy_http http2 proxy_http2".split()
REFLECTION = "grpc.reflection.v1.ServerReflection/ServerReflectionInfo"
# More than the 150 workers of Debian's Apache.
OPEN_CHATS = 155
CROWD = 2000
GIF = bytes.fromhex("47494638396101000100800000000000ffffff2c00000000010001000002024401003b")


def serve_through_proxies(guides: Guides, shell: Shell) -> None:
    # For this process and for nginx, which inherits it.
    _, open_files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (open_files_max, open_files_max))
    # Browsers that share files open a WebSocket, also in the folder of a site.
    LocalSystem(shell, 'LOOP_HUB_ASSIST=true LOOP_HUB_SERVE=anybody make run DEMO=no ARGS="--hubs 1 --peers 1"')
    shell.run(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost"
        " -addext subjectAltName=DNS:localhost -keyout privkey.pem -out fullchain.pem"
    )
    shell.examples["/etc/nginx/"] = f"{shell.folder}/"
    (shell.folder / "pixel.gif").write_bytes(GIF)
    servers: list[Callable[[Guides, Shell], None]] = [nginx, caddy, apache_event, apache_prefork]
    for server in servers:
        server(guides, shell)


def nginx(guides: Guides, shell: Shell) -> None:
    host_port, site_port, outer_port, inner_port, inner_grpc_port = free_ports(5)
    shell.examples["listen 443"] = f"listen 127.0.0.1:{host_port}"
    temporary = "".join(f"{kind}_temp_path nginx-{kind};" for kind in "client_body proxy fastcgi uwsgi scgi".split())
    folder = guides.one(PAGE, "rewrite ^/loop-server/")
    outer = folder.replace("grpc://127.0.0.1:8080", f"grpc://127.0.0.1:{inner_grpc_port}")
    config = f"""
        daemon off; master_process off; pid nginx.pid; events {{ worker_connections 30000; }}
        http {{
            access_log off; {temporary}
            {guides.one(PAGE, "server_name")}
            server {{
                listen 127.0.0.1:{site_port} ssl http2; ssl_certificate fullchain.pem; ssl_certificate_key privkey.pem;
                {folder}
            }}
            server {{
                listen 127.0.0.1:{outer_port} ssl http2; ssl_certificate fullchain.pem; ssl_certificate_key privkey.pem;
                {outer.replace("127.0.0.1:8080", f"127.0.0.1:{inner_port}")}
            }}
            server {{
                listen 127.0.0.1:{inner_port}; listen 127.0.0.1:{inner_grpc_port} http2;
                {guides.one(PAGE, "$proxy_add_x_forwarded_for")}
            }}
        }}"""
    shell.start(f"exec nginx -e stderr -p {shell.folder} -c {shell.write('nginx.conf', config)}")
    certificate = shell.folder / "fullchain.pem"
    for port, prefix in [(host_port, ""), (site_port, "/loop-server"), (outer_port, "/loop-server")]:
        Client(shell, port, prefix, certificate).check()
    Client(shell, host_port, "", certificate).post_to_a_crowd()


def caddy(guides: Guides, shell: Shell) -> None:
    [port] = free_ports(1)
    # For this name, Caddy issues the certificate itself. It must not add its authority to the machine's trusted ones.
    shell.examples["chat.example.org {"] = f"localhost:{port} {{"
    options = "{\nadmin off\nlocal_certs\nskip_install_trust\nauto_https disable_redirects\ndefault_bind 127.0.0.1\n}\n"
    config = shell.write("Caddyfile", options + guides.one(PAGE, "reverse_proxy"))
    shell.start(f"exec caddy run --config {config}", signal.SIGKILL)
    Client(shell, port, "", shell.folder / ".local/share/caddy/pki/authorities/local/root.crt").check()


def apache_event(guides: Guides, shell: Shell) -> None:
    client = apache(guides, shell, "mpm_event")
    client.check()
    streams = client.count_streams_among_open_chats()
    require(0 < streams <= 6 * 8, f"Apache serves {streams} streams")


def apache_prefork(guides: Guides, shell: Shell) -> None:
    client = apache(guides, shell, "mpm_prefork")
    eventually(client.read)
    client.share_image()
    streams = client.count_streams_among_open_chats()
    require(streams == 0, f"Apache serves {streams} streams")


def apache(guides: Guides, shell: Shell, mpm: str) -> "Client":
    [port] = free_ports(1)
    modules = "\n".join(f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so" for name in [mpm, *APACHE_MODULES])
    config = f"""
        {modules}
        ServerName localhost
        PidFile {mpm}.pid
        MaxRequestWorkers 150
        DefaultRuntimeDir .
        ErrorLog apache.log
        Listen 127.0.0.1:{port}
        <VirtualHost *>
            SSLEngine on
            SSLCertificateFile fullchain.pem
            SSLCertificateKeyFile privkey.pem
            {guides.one(PAGE, "ProxyPass")}
        </VirtualHost>"""
    shell.start(f"exec apache2 -DFOREGROUND -d {shell.folder} -f {shell.write(f'{mpm}.conf', config)}", signal.SIGTERM)
    return Client(shell, port, "/loop-server", shell.folder / "fullchain.pem")


class Client:
    """curl, as a visitor who reaches the hub only through a proxy."""

    def __init__(self, shell: Shell, port: int, folder: str, authority: Path) -> None:
        self.shell, self.base = shell, f"https://localhost:{port}{folder}"
        self.port, self.folder, self.authority = port, folder, authority
        self.curl = f"curl --silent --show-error --fail-with-body --no-buffer --include --ipv4 --cacert {authority}"
        self.text = f"through-port-{port}"
        self.forum = f"passcode={FORUM}&ses={str(port).ljust(26, 'a')}"

    def command(self, path: str, *flags: str) -> str:
        # gRPC's paths are in no folder.
        base = self.base.removesuffix(self.folder) if path.startswith(("/loop.", "/grpc.")) else self.base
        return f"{self.curl} {shlex.join(flags)} {shlex.quote(base + path)}"

    def check(self) -> None:
        eventually(self.read)
        self.post_while_watching()
        self.shell.run(self.command(f"/search-chat.php?{self.forum}&records=25"), self.text)
        # The cookie is secure only if X-Forwarded-Proto has arrived.
        self.shell.run(self.command(f"/search-secure.php?uniqueFeedbackId={FORUM}"), r"(?i)set-cookie:.*; Secure")
        self.use_json_api()
        self.open_websocket()
        self.share_image()
        self.read_by_grpc()
        self.shell.run(self.command("/socket.io/?EIO=4&transport=polling"), '"sid"')
        self.shell.run(self.command("/embed"), "(?i)content-type: text/html")

    def read(self) -> str:
        return self.shell.run(self.command(f"/search-chat.php?{self.forum}"))

    def share_image(self) -> None:
        upload = self.command(f"/upload-photo.php?{self.forum}", "--form", "fileToUpload=@pixel.gif")
        url = json.loads(eventually(lambda: self.shell.run(upload, '"url":"')).splitlines()[-1])["url"]
        require(url.startswith(f"{self.base}/images/"), f"an image uploaded to {self.base} is at {url}")
        self.shell.run(self.command(url.removeprefix(self.base), "--head"), "(?i)content-type: image/jpeg")

    def open_chats(self, count: int, chats: ExitStack) -> list[tuple[ssl.SSLSocket, bytes]]:
        """Asks for so many streams, and returns each with the beginning of its answer."""
        tls, opened = ssl.create_default_context(cafile=self.authority), []
        for number in range(count):
            # One address may have only a share of a hub's streams.
            plain = socket.create_connection(("127.0.0.1", self.port), DEADLINE_S, (f"127.0.1.{1 + number % 200}", 0))
            chat = chats.enter_context(tls.wrap_socket(plain, server_hostname="localhost"))
            path = f"{self.folder}/api/v1/events?forum={FORUM}&seat={number + 1}"
            chat.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            opened.append((chat, chat.recv(4096)))
        return opened

    def count_streams_among_open_chats(self) -> int:
        """Keeps many chats open, and requires that each is answered and that the site still works."""
        with ExitStack() as chats:
            streams = sum(answer.startswith(b"HTTP/1.1 200") for _, answer in self.open_chats(OPEN_CHATS, chats))
            self.read()
            self.shell.run(self.command(f"/api/v1/events/poll?forum={FORUM}"), '"cursor"')
        return streams

    def post_to_a_crowd(self) -> None:
        with ExitStack() as chats:
            crowd = self.open_chats(CROWD, chats)
            self.shell.run(self.command("/api/v1/messages", "--data", json.dumps({"forum": FORUM, "text": "to-all"})))
            for chat, received in crowd:
                require(received.startswith(b"HTTP/1.1 200"), f"a stream got {received!r}")
                while b"to-all" not in received:
                    more = chat.recv(1 << 16)
                    require(bool(more), "a stream has ended before the message")
                    received += more

    def use_json_api(self) -> None:
        events = self.shell.start(self.command(f"/api/v1/events?forum={FORUM}"))
        events.wait_for("heartbeat")
        post = json.dumps({"forum": FORUM, "text": f"typed-{self.text}"})
        self.shell.run(self.command("/api/v1/messages", "--data", post), '"id":[1-9]')
        events.wait_for(f"typed-{self.text}")
        events.stop()
        for path, content in [("/openapi.json", '"openapi"'), ("/sites", "front/sites.js"), ("/front/sites.js", "javascript")]:
            self.shell.run(self.command(path), content)

    def post_while_watching(self) -> None:
        # A proxy that buffers would hold the events back.
        watch = self.shell.start(self.command(f"/watch?{self.forum}"))
        watch.wait_for(r"data: ")
        form = f"{self.forum}&action=ssshout&remoteapp=true&cs=21633478&typing=off&msg_id=1&message={self.text}"
        eventually(lambda: self.shell.run(self.command("/index.php", "--data", form), '"sid"'))
        watch.wait_for(self.text)
        watch.stop()

    def open_websocket(self) -> None:
        headers = ["Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", f"Sec-WebSocket-Key: {'A' * 22}=="]
        flags = [word for header in headers for word in ("--header", header)]
        websocket = self.shell.start(self.command(f"/assist?{self.forum}", "--http1.1", *flags))
        websocket.wait_for(r"HTTP/1.1 101")
        websocket.stop()

    def read_by_grpc(self) -> None:
        read_request = b"\x0a" + bytes([len(FORUM)]) + FORUM.encode()
        (self.shell.folder / "read.grpc").write_bytes(b"\0" + len(read_request).to_bytes(4, "big") + read_request)
        flags = ["--http2", "--header", "Content-Type: application/grpc", "--header", "TE: trailers"]
        flags += ["--data-binary", "@read.grpc"]
        reply = self.shell.run(self.command("/loop.p2p.v1.ForumService/Read", *flags), self.text)
        require("grpc-status: 0" in reply, f"gRPC through {self.base}: {reply}")
        # The request is wrong for these, but only the hub answers with a status of gRPC's.
        for path in ["loop.p2p.v1.SiteService/Call", "loop.p2p.v1.EventService/Poll", REFLECTION]:
            self.shell.run(self.command(f"/{path}", *flags, "--output", "/dev/null", "--dump-header", "-"), "grpc-status")

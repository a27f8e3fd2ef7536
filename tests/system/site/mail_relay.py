"""aiosmtpd as the site's relay. By default it listens on loopback, which the nodes reach as HOST."""
import asyncio
import email
import email.policy
import socket
import ssl
import subprocess

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult
from shoalcluster.hostlink import HOST_ADDRESS as HOST

USER, PASSWORD = "cluster", "s3cret word"
REFUSALS = {"unknown": "550 5.1.1 No such user", "full": "452 4.2.2 Mailbox full", "denied": "554 5.7.1 Relay access denied"}


def make_certificates(folder):
    """`ca` has signed `relay` for HOST and smtp.site.test, and `elsewhere` for another address. `stranger` has signed nothing."""
    def make(name, *options):
        subprocess.run(["openssl", "req", "-x509", "-nodes", "-subj", f"/CN={name}", "-keyout", folder / f"{name}.key",
                        "-out", folder / f"{name}.pem", *options], check=True, capture_output=True)
    curve = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256")
    signed = ("-CA", folder / "ca.pem", "-CAkey", folder / "ca.key", "-addext", "basicConstraints=CA:FALSE", "-addext")
    make("ca", *curve)
    make("stranger", *curve)
    make("relay", "-newkey", "rsa:2048", *signed, f"subjectAltName=IP:{HOST},DNS:smtp.site.test")
    make("elsewhere", *curve, *signed, "subjectAltName=IP:192.0.2.1")


class Relay:
    def __init__(self, folder, address="127.0.0.1"):
        self.folder, self.controller, self.mails, self.refusals = folder, None, [], dict(REFUSALS)
        self.data_refusals: dict[str, str] = {}
        self.refused: set[str] = set()
        self.address, self.stalls, self.stalled = address, False, 0
        with socket.create_server((address, 0)) as unused:
            self.port = unused.getsockname()[1]

    def start(self, security="none", certificate="relay", newest=ssl.TLSVersion.TLSv1_3, without=(), logs_in=False):
        self.stop()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.folder / f"{certificate}.pem", self.folder / f"{certificate}.key")
        context.maximum_version = newest
        options = {"none": {}, "starttls": {"tls_context": context, "require_starttls": True},
                   "tls": {"ssl_context": context, "auth_require_tls": False}}[security]
        self.controller = Controller(self, hostname=self.address, port=self.port, server_hostname="relay.site.test",
                                     authenticator=self.check, auth_required=logs_in, auth_exclude_mechanism=without, **options)
        self.controller.start()

    def stop(self):
        if self.controller:
            self.controller.stop()
        self.controller = None

    def check(self, server, session, envelope, mechanism, given):
        return AuthResult(success=(given.login, given.password) == (USER.encode(), PASSWORD.encode()), handled=False)

    async def handle_RCPT(self, server, session, envelope, address, options):
        if refusal := self.refusals.get(address.split("@")[0]):
            self.refused.add(address)
            return refusal
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        if self.stalls:
            self.stalled += 1
            await asyncio.Event().wait()
        if refusal := self.data_refusals.get(envelope.rcpt_tos[0].split("@")[0]):
            self.refused.add(envelope.rcpt_tos[0])
            return refusal
        mail = email.message_from_bytes(envelope.content, policy=email.policy.SMTP.clone(raise_on_defect=True))
        self.mails.append((envelope, mail))
        return "250 Queued"

    def subjects(self, to):
        return [str(mail["Subject"]) for envelope, mail in self.mails if envelope.rcpt_tos == [to]]

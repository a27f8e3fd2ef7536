"""dnsmasq's limits, with mocks in place of the firmware of more than a thousand machines."""
import pathlib

import pytest
from namespaces import needs_namespaces
from rack import Rack
from shoalcluster import paths

pytestmark = needs_namespaces


@pytest.fixture
def rack(logs):
    made = Rack(logs)
    yield made
    made.close()


def test_each_machine_gets_a_lease_and_a_transfer(rack):
    """The server starts with the descriptor limit of a service."""
    host = rack.new_namespace()
    rack.shell(f"ip link add uplink type veth peer name eth0 netns {host}; ip addr add 10.0.0.1/21 dev uplink;"
               "ip link set uplink up")
    rack.shell("ip addr add 10.0.0.2/21 dev eth0; ip link set eth0 up", host)
    server = rack.run("server", ["prlimit", "--nofile=1024:", f"{paths.TOP}/tools/pxe", "serve", "uplink", "--dhcp", "server",
                                 "--lease-range", "10.0.1.0-10.0.7.254", "--config", rack.config,
                                 "--state", rack.folder / "state", "--build", paths.build_folder()])
    server.expect(r"(?s)\(1791 addresses\).*ready: power the machines on")
    machines = rack.run("machines", ["prlimit", "--nofile=2048:", "/usr/bin/python3",
                                     pathlib.Path(__file__).with_name("mock_firmware.py"), "10.0.0.1", 1100], host)
    machines.expect("1100 leases")
    machines.expect("1100 transfers")

"""The manual's second site, whose cluster is a standby or the target of a migration."""

from administrator import INSTALL, Administrator
from steps import Page

STANDBY = Page("docs/disaster-recovery.md")
WEST = "west0", "west1", "west2"


def variables(text: str) -> dict[str, str]:
    return dict(line.split("=", 1) for line in text.splitlines() if line)


def as_file(settings: dict[str, str]) -> str:
    return "".join(f"{name}={value}\n" for name, value in settings.items())


def install_west(reader: Administrator, members: tuple[str, ...] = WEST) -> None:
    """Follows step 1 of "Create a standby". With fewer members, it shortens the initial cluster."""
    for name in members:
        host = reader.new_machine(name)
        settings = variables(INSTALL["settings"].text) | variables(STANDBY["west-settings"].text)
        cluster = settings["ETCD_INITIAL_CLUSTER"].split(",")[: len(members)]
        settings = {key: value.replace("west0", name).replace("10.0.2.10", host.address) for key, value in settings.items()}
        host.write("/etc/default/fairlead", as_file(settings | {"ETCD_INITIAL_CLUSTER": ",".join(cluster)}))
        host.run(INSTALL["restart"])


def wait_for_replicator_exit(reader: Administrator, code: int, message: str) -> None:
    """Also checks that systemd does not restart the service, which would then be "activating"."""
    state = "failed" if code else "inactive"
    reader.admin.retry(f"[ $(systemctl show --property ActiveState --value fairlead-replicate) = {state} ]")
    assert reader.admin.run("systemctl show --property ExecMainStatus --value fairlead-replicate").strip() == str(code)
    reader.admin.retry(f'[[ $(journalctl --unit fairlead-replicate --lines 8) = *"{message}"* ]]')

"""The application of the gunicorns. A request occupies its worker for $WORK_SECONDS, and /health only needs a free one."""
import os
import time
from collections.abc import Callable

WORK_SECONDS = float(os.environ["WORK_SECONDS"])


def application(environ: dict[str, object], start_response: Callable[..., object]) -> list[bytes]:
    if environ["PATH_INFO"] != "/health":
        time.sleep(WORK_SECONDS)

    start_response("200 OK", [("Content-Length", "0")])
    return []

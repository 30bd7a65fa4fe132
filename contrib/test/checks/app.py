"""An application for gunicorn. Its worker is stuck while the file $HANG_FILE exists."""
import os
import time


def app(_request, start_response):
    while os.path.exists(os.environ.get("HANG_FILE", "")):
        time.sleep(0.05)

    start_response("200 OK", [])
    return [b"ok"]

"""Runs the command as "python3 -m risk_alert_model"."""

import sys

from .cli import main

sys.exit(main())

"""Trains models on the features of a risk_alert stream, loads them, and suggests rules."""

__version__ = "0.7.0"

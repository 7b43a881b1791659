"""Trains models on the features of a risk_alert stream, and loads fitted models."""

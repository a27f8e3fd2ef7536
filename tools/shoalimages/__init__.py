"""Builds container images for Shoal and adds them to a cluster."""

"""A shop with one model."""

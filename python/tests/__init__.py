"""Tests against the database that PGHOST and PGPORT name.  test/tap/models/ runs them."""

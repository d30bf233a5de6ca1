"""The reference pages of the Kubernetes manual match the CRDs and the operator's sources."""

import fields
import pytest
import reasons


@pytest.mark.parametrize("check", [fields, reasons])
def test_page_is_up_to_date(check):
    errors = list(check.findings())
    assert not errors, "\n".join(errors)

"""Each model exists twice: with encrypted fields, and as a twin with Django's own."""

from types import SimpleNamespace

from django.db import models

from cryptoserve_appliance import django as encrypted

from ...postgres import INDEX_KEY


def define(prefix, field, index):
    def model(name, base=models.Model, meta=None, /, **members):
        return type(prefix + name, (base,), {"__module__": __name__, "Meta": type("Meta", (), meta or {}), **members})

    patient = model(
        "Patient",
        ward=models.IntegerField(default=0),
        city=models.TextField(default=""),
        email=field("Email", null=True, max_length=40, **({} if index else {"unique": True})),
        name=field("Char", max_length=20, default="", blank=True),
        notes=field("Text", null=True, blank=True),
        born=field("Date", null=True, blank=True),
        seen=field("DateTime", null=True, blank=True),
        score=field("Integer", null=True, blank=True),
        fee=field("Decimal", null=True, blank=True, max_digits=10, decimal_places=2),
        weight=field("Float", null=True, blank=True),
        chart=field("JSON", null=True, blank=True),
        __str__=lambda self: str(self.email),
        natural_key=lambda self: (self.email,),
        **({"email_index": index("email", unique=True)} if index else {}),
        **{f"{name}_index": index(name) for name in ("name", "born", "seen", "score", "fee", "weight") if index},
    )
    visit = model(
        "Visit",
        patient=models.ForeignKey(patient, models.CASCADE, related_name="visits"),
        reason=field("Text"),
        __str__=lambda self: self.reason,
        **({"reason_index": index("reason")} if index else {}),
    )
    child = model("Child", patient, school=field("Text", default=""), grade=models.IntegerField(default=0))
    proxy = model("Proxy", patient, {"proxy": True})
    return SimpleNamespace(Patient=patient, Visit=visit, Child=child, Proxy=proxy)


ENCRYPTED = define(
    "",
    lambda kind, **options: getattr(encrypted, f"Encrypted{kind}Field")("user-pii", bound=True, **options),
    lambda source, **options: encrypted.BlindIndexField(source, key=INDEX_KEY, **options),
)
PLAIN = define("Plain", lambda kind, **options: getattr(models, f"{kind}Field")(**options), None)
Patient, Visit, Child = ENCRYPTED.Patient, ENCRYPTED.Visit, ENCRYPTED.Child

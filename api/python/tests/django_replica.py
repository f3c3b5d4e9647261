"""One replica of the site that test_django_conversion converts. It runs in 'manage.py shell'.

It has the protocol of 'columnreader -serve': one line of JSON for each request and response.
"""

import json
import re
import sys
import uuid

from accounts.models import User
from django.contrib.auth.hashers import make_password
from django.core import mail
from django.core.management import call_command
from django.db import IntegrityError
from django.db.models.functions import Lower
from django.forms import modelform_factory
from django.test import Client


def rows(users):
    return [{"id": user.pk, "value": user.email} for user in users]


def migrate():
    call_command("makemigrations", interactive=False, verbosity=0)
    call_command("migrate", verbosity=0)


def populate(values):
    password = make_password("old password")
    User.objects.bulk_create(User(username=uuid.uuid4(), email=value, password=password) for value in values)
    User.objects.update(email=Lower("email"), is_staff=True, is_superuser=True)
    return read()


def insert(value, others):
    return rows([User.objects.create_user(others["username"], value.upper())])


def update(id, value):
    user = User.objects.get(pk=id)
    user.email = value
    user.save()
    return rows([user])


def search(value):
    return rows(User.objects.filter(email=value))


def read():
    return rows(User.objects.order_by("pk"))


def form_errors(value):
    return modelform_factory(User, fields=["email"])({"email": value}).errors.get_json_data()


def admin_search(id, value):
    browser = Client()
    browser.force_login(User.objects.get(pk=id))
    return rows(browser.get("/admin/accounts/user/", {"q": value}).context_data["cl"].result_list)


def request_reset(value):
    mail.outbox = []
    Client().post("/accounts/password_reset/", {"email": value})
    (message,) = mail.outbox
    return {"to": message.to, "link": re.search(r"/accounts/reset/\S+", message.body)[0]}


def finish_reset(id, link, password):
    browser = Client()
    browser.post(browser.get(link).url, {"new_password1": password, "new_password2": password})
    return User.objects.get(pk=id).check_password(password)


def serve():
    for line in sys.stdin:
        request = json.loads(line)
        try:
            response = {"rows": globals()[request.pop("op")](**request)}
        except IntegrityError as error:
            response = {"error": str(error)}
        print(json.dumps(response), flush=True)

from django.contrib import admin
from django.http import JsonResponse
from django.urls import path

from cryptoserve_appliance import label

from .models import Patient, Visit


class Visits(admin.TabularInline):
    model = Visit


@admin.register(Patient)
class Patients(admin.ModelAdmin):
    list_display = ["id", "email", "born", "fee", "chart"]
    list_filter = ["ward", ("born", admin.EmptyFieldListFilter)]
    search_fields = ["email__exact", "city"]
    fields = ["email", "born"]
    inlines = [Visits]


async def names(request):
    async with label("user-7"):
        return JsonResponse({"names": [row.name async for row in Patient.objects.filter(email=request.GET["email"])]})


urlpatterns = [path("admin/", admin.site.urls), path("names", names)]
